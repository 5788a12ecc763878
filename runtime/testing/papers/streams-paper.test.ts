/** Checks the Tango paper's claims about streams against the production classes. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { MessageType } from '../../../actors/message.ts';
import { ProjectionMap } from '../../../actors/projection.ts';
import { NO_FAULTS } from '../../../actors/simulation/faults.ts';
import { Simulation } from '../../../actors/simulation/simulation.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import { Backpointers } from '../../../shared-memory/stream-header.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { fillPosition, trimPosition } from '../../log/chain.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { Position } from '../../log/log-entry.ts';
import { type Answer, type Call, call, type Procedure } from '../../log/procedure.ts';
import { readComplete } from '../../log/read.ts';
import { StreamReader } from '../../log/stream-reader.ts';
import { trimPrefix } from '../../log/trims.ts';
import { EntryLoader } from '../../objects/records/entry-loader.ts';
import { SimulatedLog, type SimulatedLogOptions } from '../../simulation/simulated-log.ts';

const streams = suite('streams of the Tango paper');

const [ANNE, BERTA] = [0, 1];

function faultFreeLog(options: SimulatedLogOptions = {}): SimulatedLog {
  return new SimulatedLog(new Simulation({ seed: 1, faults: NO_FAULTS }), {
    clients: 2,
    ...options,
  });
}

/** Acquires tokens and writes nothing, which leaves holes. */
function takeTokens(log: SimulatedLog, count: number, ...extra: number[]): void {
  log.ran(ANNE, function* (client): Procedure<void> {
    const { sequencer, epoch } = client.map;
    for (let i = 0; i < count; i++) {
      yield* call({ to: sequencer, type: MessageType.SEQUENCER_NEXT, epoch, extra });
    }
  });
}

function* readAll(reader: StreamReader): Procedure<Position[]> {
  const positions: Position[] = [];
  for (;;) {
    const entry = yield* reader.next();
    if (entry === undefined) return positions;
    positions.push(entry.position);
  }
}

function* syncAndRead(reader: StreamReader): Procedure<Position[]> {
  yield* reader.sync();
  return yield* readAll(reader);
}

/** Returns the positions that a new reader on client BERTA receives. */
function played(log: SimulatedLog, stream: number): Position[] {
  return log.ran(BERTA, (client) => syncAndRead(new StreamReader(client, stream)));
}

// protocol.md#backpointers
streams('each stream plays exactly its subsequence of the log', () => {
  const log = faultFreeLog({ chains: 2 });
  const sets = [[1], [2], [1, 2, 3], [], [3], [1, 3], [2], [2, 3], [1], [1, 2, 3]];
  const expected = new Map<number, Position[]>([1, 2, 3].map((stream) => [stream, []]));
  for (const set of sets) {
    const position = log.appended(ANNE, 'entry', set);
    for (const stream of set) expected.get(stream)?.push(position);
  }
  for (const [stream, positions] of expected) assert.equal(played(log, stream), positions);
});

// protocol.md#backpointers
inLongRun(streams)(
  'backpointers are relative up to 65,535, unknown beyond, and absolute if all are beyond',
  () => {
    const log = faultFreeLog({ replicas: 1, slots: 1 << 18 });
    const far = 65_535;
    const positions = [0, far, 2 * far + 1, 2 * far + 2];
    for (const position of positions) {
      takeTokens(log, position - log.tail);
      assert.is(log.appended(ANNE, 'entry', [1]), position);
    }
    const { reader } = log.memory.unit(0);
    const headers = positions.map((position) => {
      assert.is(reader.locate(position, position), SlotOutcome.WRITTEN);
      const pointers = new Backpointers(4);
      const at = reader.streamHeader(0);
      pointers.decode(reader.words, at, position);
      const absolute = reader.words[at] < 0;
      const list = [...pointers.positions.slice(0, pointers.count)];
      return { absolute, list, complete: pointers.complete };
    });
    assert.equal(headers, [
      { absolute: false, list: [], complete: true },
      { absolute: false, list: [0], complete: true },
      { absolute: true, list: [far], complete: false },
      { absolute: false, list: [2 * far + 1], complete: false },
    ]);
    assert.equal(played(log, 1), positions);
  },
);

for (const backpointers of [4, 8]) {
  // protocol.md#junk-in-streams
  streams(`${backpointers} junk entries in a row do not disturb a stream with the same K`, () => {
    const log = faultFreeLog({ backpointers });
    const expected: Position[] = [];
    for (let i = 0; i < 3; i++) {
      expected.push(log.appended(ANNE, 'before', [1, 2]));
      log.appended(ANNE, 'other', [3]);
    }
    takeTokens(log, backpointers, 1);
    for (let i = 0; i < 2; i++) expected.push(log.appended(ANNE, 'after', [1]));
    for (let position = 0; position < log.tail; position++) {
      log.ran(ANNE, (client) => fillPosition(client, position));
    }
    assert.equal(played(log, 1), expected);
    assert.equal(played(log, 2), expected.slice(0, 3));
  });
}

// protocol.md#junk-in-streams
streams('a sync finds the earlier entries when the last granted position is junk', () => {
  const log = faultFreeLog();
  const expected = [1, 2, 3].map(() => log.appended(ANNE, 'entry', [1]));
  takeTokens(log, 1, 1);
  assert.equal(played(log, 1), expected);
  // A stream whose granted positions are all junk is empty.
  takeTokens(log, 5, 2);
  assert.equal(played(log, 2), []);
});

// protocol.md#backpointers
streams('next returns what the last sync found, and a sync sees every completed append', () => {
  const log = faultFreeLog();
  const reader = new StreamReader(log.clients[BERTA], 1);
  const first = log.appended(ANNE, 'one', [1]);
  assert.equal(
    log.ran(BERTA, () => readAll(reader)),
    [],
  );
  assert.is(
    log.ran(BERTA, () => reader.sync()),
    first,
  );
  const second = log.appended(ANNE, 'two', [1]);
  assert.equal(
    log.ran(BERTA, () => readAll(reader)),
    [first],
  );
  assert.equal(
    log.ran(BERTA, () => syncAndRead(reader)),
    [second],
  );
});

// protocol.md#junk-in-streams, trimmed targets
streams('trimming every entry of one chain does not end the streams of the other', () => {
  const log = faultFreeLog({ chains: 2 });
  const positions = [0, 1, 2, 3, 4, 5].map(() => log.appended(ANNE, 'entry', [1]));
  for (const position of [0, 2, 4]) log.ran(ANNE, (client) => trimPosition(client, position));
  log.appended(ANNE, 'stream two begins', [2]);
  const reader = new StreamReader(log.clients[BERTA], 1);
  log.ran(BERTA, () => reader.sync());
  const live = positions.filter((position) => position % 2 === 1);
  assert.equal(
    log.ran(BERTA, () => readAll(reader)),
    live,
  );
});

// protocol.md#junk-in-streams, trimmed targets
streams('both existing and new readers skip an individually trimmed position', () => {
  const log = faultFreeLog();
  const reader = new StreamReader(log.clients[BERTA], 1);
  const positions = [0, 1, 2, 3].map(() => log.appended(ANNE, 'entry', [1]));
  log.ran(BERTA, () => reader.sync());
  log.ran(ANNE, (client) => trimPosition(client, positions[1]));
  const live = positions.filter((_, i) => i !== 1);
  assert.equal(
    log.ran(BERTA, () => readAll(reader)),
    live,
  );
  assert.equal(played(log, 1), live);
});

// protocol.md#backpointers
streams('overlapping calls on one cursor deliver each entry exactly once', () => {
  const log = faultFreeLog();
  const reader = new StreamReader(log.clients[BERTA], 1);
  const positions = [0, 1, 2].map(() => log.appended(ANNE, 'entry', [1]));
  const syncs = [0, 1].map(() => log.run(BERTA, () => reader.sync()));
  for (const sync of syncs) log.end(sync);
  const reads = [0, 1, 2, 3].map(() => log.run(BERTA, () => reader.next()));
  const got = reads.map((read) => {
    const end = log.end(read);
    return end.kind === 'done' ? end.value?.position : end.code;
  });
  assert.equal(got.sort(), [...positions, undefined]);
});

// protocol.md#junk-in-streams, trimmed targets
streams('a new reader starts after the trim, and a lagging reader gets ERR_TRIMMED', () => {
  const log = faultFreeLog();
  const behind = new StreamReader(log.clients[BERTA], 1);
  const first = log.appended(ANNE, 'entry', [1]);
  assert.equal(
    log.ran(BERTA, () => syncAndRead(behind)),
    [first],
  );
  const later = Array.from({ length: 9 }, () => log.appended(ANNE, 'entry', [1]));
  log.ran(ANNE, (client) => trimPrefix(client, later[7]));
  assert.equal(played(log, 1), later.slice(7));
  const sync = log.end(log.run(BERTA, () => behind.sync()));
  assert.is(sync.kind === 'failed' && sync.code, 'ERR_TRIMMED');
});

/** Gives the client an outdated projection in which every replica is lost, until it refreshes. */
function fallBehind(client: LogClient): void {
  const { map } = client;
  const ranges = [{ from: 0, extents: [{ chain: [], start: 0 }] }];
  const before = new ProjectionMap({ ...map.projection, ranges });
  let isBehind = true;
  Object.defineProperties(client, {
    map: { configurable: true, get: () => (isBehind ? before : map) },
    isCurrent: { configurable: true, get: () => !isBehind },
    refreshProjection: {
      configurable: true,
      value: () => {
        isBehind = false;
      },
    },
  });
}

/** Returns the result of a procedure that must finish without waiting, and therefore within one flight. */
function atOnce<T>(procedure: Procedure<T>, answer?: Answer): T {
  const step = answer === undefined ? procedure.next() : procedure.next(answer);
  assert.ok(step.done, 'the entry is there');
  return step.value as T;
}

streams('only the latest projection can report a position as lost, on every read path', () => {
  const log = faultFreeLog();
  for (let i = 0; i < 9; i++) log.appended(ANNE, `entry ${i}`, [1]);
  const berta = log.clients[BERTA];
  const reader = new StreamReader(berta, 1);

  const syncing = reader.sync();
  const question = syncing.next().value as Call;
  const answer = log.ran(BERTA, () => call(question));
  fallBehind(berta);
  assert.is(atOnce(syncing, answer), 8);

  fallBehind(berta);
  const seen: Position[] = [];
  assert.is(atOnce(reader.play(({ position }) => seen.push(position))), 9);
  assert.equal(seen, [0, 1, 2, 3, 4, 5, 6, 7, 8]);

  fallBehind(berta);
  assert.is(readComplete(berta, 3)?.kind, 'data');

  fallBehind(berta);
  assert.is(new EntryLoader(berta).tryLoad(3), 'nothing');
});

streams.run();
