/** A gateway publishes the live threads while another thread reads them. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateProcessTable, ProcessTable } from '../../process-table.ts';
import { assertFinds, explore } from './explorer.ts';
import type { Program } from './machine.ts';
import { readConstants } from './watched-memory.ts';

const processes = suite('processes interleavings');

/** Reports that `thread` is the only live thread among those up to it. */
function say(table: ProcessTable, thread: number): void {
  table.setLiveProcesses(new Map([[0, { upTo: thread, living: [[thread, 0]] }]]));
}

type Write = (table: ProcessTable, buffer: SharedArrayBuffer) => void;

const writeWell: Write = (table) => say(table, 5);

/** Broken on purpose: overwrites the list that is currently valid. */
const writeInPlace: Write = (_table, buffer) => {
  const words = new Int32Array(buffer);
  const [version, upTo, thread] = [2, 18, 20];
  Atomics.store(words, upTo, 6);
  Atomics.store(words, thread, 6);
  Atomics.add(words, version, 2);
};

/** The gateway may die. Its successor then rewrites the same list that the reader began to read. */
function read(write: Write): Program {
  const buffer = allocateProcessTable();
  const view = (): ProcessTable => readConstants(() => new ProcessTable(buffer));
  const after = new ProcessTable(buffer);
  for (const thread of [3, 4]) say(after, thread);
  return {
    threads: {
      gateway: () => write(view(), buffer),
      successor: () => say(view(), 6),
      thread: () => {
        const table = view();
        return [6, 3].map((one) => table.sessionState(one, 0));
      },
    },
    startsAfter: { successor: ['gateway'] },
    killable: ['gateway'],
    atEnd(glance) {
      assert.equal(
        glance.thread('thread').outcome,
        ['alive', 'dead'],
        'only published states are read',
      );
      assert.equal([after.sessionState(5, 0), after.sessionState(6, 0)], ['dead', 'alive']);
    },
  };
}

processes('a reader sees one consistent report, even if the gateway dies', () => {
  explore('processes', () => read(writeWell), { kills: 1 });
});

processes('finds words that change while they are read', () => {
  assertFinds(/only published states are read/, () =>
    explore('in place', () => read(writeInPlace)),
  );
});

processes.run();
