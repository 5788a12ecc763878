import { createRequire } from 'node:module';

createRequire(import.meta.url)('./scenarios.cjs')(vi, (name) => import(name));
