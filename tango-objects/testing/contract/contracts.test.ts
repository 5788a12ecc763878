/** Runs the contract suite for every built-in object. `CASE='set:'` runs only the cases for sets. */
import { contractSuite } from './contract-suite.ts';
import { CONTRACTS } from './contracts.ts';

for (const contract of CONTRACTS) contractSuite(contract).run();
