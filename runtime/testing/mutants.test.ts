/** Mutation tests of the log, its recovery and its file. A test must catch each broken rule. */
import { suite } from 'uvu';
import { JOURNAL_MUTANTS } from '../store/journal/testing/journal-mutants.ts';
import { PROCESS_MUTANTS } from '../store/processes/testing/process-mutants.ts';
import { HAND_OVER_MUTANTS } from './hand-over-mutants.ts';
import { LOG_MUTANTS } from './log-mutants.ts';
import { MAILBOX_MUTANTS } from './mailbox-mutants.ts';
import { RECOVERY_MUTANTS } from './recovery-mutants.ts';
import { testMutants } from './simulation/mutant-copy.ts';
import { WAKE_UP_MUTANTS } from './wake-up-mutants.ts';

const mutants = suite('log mutants');
await testMutants(mutants, [
  ...LOG_MUTANTS,
  ...RECOVERY_MUTANTS,
  ...JOURNAL_MUTANTS,
  ...PROCESS_MUTANTS,
  ...HAND_OVER_MUTANTS,
  ...WAKE_UP_MUTANTS,
  ...MAILBOX_MUTANTS,
]);
mutants.run();
