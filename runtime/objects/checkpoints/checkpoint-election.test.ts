/** Tests which process may write a checkpoint, based on the log's marks and the cluster's membership. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { LivenessReport } from '../../../shared-memory/process-table.ts';
import {
  allocateProcessTable,
  firstIncarnation,
  ProcessTable,
} from '../../../shared-memory/process-table.ts';
import type { LogClient } from '../records/log.ts';
import { CheckpointElection } from './checkpoint-election.ts';
import { RecordAppender } from './record-appender.ts';

const turns = suite('checkpoint turns');

const SESSION_MS = 1000;
const [OWN, OTHER, THIRD] = [1, 2, 3].map((process) => firstIncarnation(process) + 1);

interface Fixture {
  readonly turns: CheckpointElection;
  /** Sets the live processes, each with the surviving threads that it reports. */
  readonly live: (processes: ReadonlyMap<number, LivenessReport | undefined>) => void;
  ms: number;
}

function fixture(): Fixture {
  const processes = new ProcessTable(allocateProcessTable());
  processes.setLiveProcesses(new Map([1, 2, 3].map((process) => [process, undefined])));
  const state = { ms: 0 };
  const client = {
    incarnation: OWN,
    times: { sessionTimeoutMs: SESSION_MS },
    context: { now: () => state.ms },
    memory: { processes },
    sessionState: processes.sessionState.bind(processes),
  } as unknown as LogClient;
  const live = (all: ReadonlyMap<number, LivenessReport | undefined>): void =>
    processes.setLiveProcesses(all);
  const made = new CheckpointElection(client, new RecordAppender(client));
  return Object.assign(state, { turns: made, live });
}

turns('the first mark wins the turn, and later marks do not extend it', () => {
  const all = fixture();
  all.turns.onMark(OTHER, 10);
  all.ms = SESSION_MS - 1;
  all.turns.onMark(THIRD, 11);
  assert.ok(all.turns.isHeldByOtherProcess);
  all.ms = SESSION_MS;
  assert.not(all.turns.isHeldByOtherProcess);
});

turns('a turn lasts while its writer reports progress', () => {
  const all = fixture();
  all.turns.onMark(OTHER, 10);
  for (let i = 1; i < 100; i++) {
    all.ms = i * (SESSION_MS / 2);
    all.turns.onHeartbeat(OTHER);
  }
  assert.ok(all.turns.isHeldByOtherProcess);
  all.ms += SESSION_MS - 1;
  all.turns.onHeartbeat(THIRD);
  all.ms++;
  assert.not(all.turns.isHeldByOtherProcess);
});

turns('a turn ends when its thread or its process exits', () => {
  const all = fixture();
  all.turns.onMark(OTHER, 10);
  all.live(new Map([[2, { upTo: OTHER, living: [[OTHER, 0]] }]]));
  assert.ok(all.turns.isHeldByOtherProcess);
  all.live(new Map([[2, { upTo: OTHER, living: [] }]]));
  assert.not(all.turns.isHeldByOtherProcess);
  all.turns.onMark(THIRD, 20);
  assert.not(all.turns.isHeldByOtherProcess);
});

turns('a turn ends when its checkpoint is written', () => {
  const all = fixture();
  all.turns.onMark(OTHER, 10);
  all.turns.onCheckpoint(5);
  assert.ok(all.turns.isHeldByOtherProcess);
  all.turns.onCheckpoint(11);
  assert.not(all.turns.isHeldByOtherProcess);
});

turns('a turn ends when its writer abandons the checkpoint', () => {
  const all = fixture();
  all.turns.onMark(OTHER, 10);
  all.turns.onAbandoned(THIRD);
  assert.ok(all.turns.isHeldByOtherProcess);
  all.turns.onAbandoned(OTHER);
  assert.not(all.turns.isHeldByOtherProcess);
});

turns.run();
