/** Tests how much of the file a simulated process holds in memory. */
import { equal, ok } from 'node:assert/strict';
import { suite } from 'uvu';
import { appendIn, newSetup, opened } from './testing/simulation/scripted-processes.ts';

const test = suite('store follower');

for (const [cacheBytes, bytesMax] of [
  [2 ** 20, 16 * 2 ** 20],
  [undefined, 128 * 2 ** 20],
] as const) {
  test(`entries bypass full units until the maintainer has emptied them: cacheBytes=${cacheBytes}`, () => {
    const setup = newSetup(4096);
    const [writer, reader] = [opened(setup), opened(setup)];
    const { usage, sequencer, sizes } = reader.memory;
    Object.assign(sizes, { cacheBytes });
    const isNextInMemory = (): boolean => {
      const position = appendIn(writer);
      ok(reader.threads[1].file.trySync());
      equal(sequencer.tail(), position + 1);
      return sequencer.windowMark() <= position;
    };
    usage.add(bytesMax - 2 ** 20, sequencer.tail());
    ok(isNextInMemory());
    usage.add(2 * 2 ** 20, sequencer.tail());
    ok(!isNextInMemory());
    ok(!isNextInMemory());
    for (let round = 0; round < 3; round++) {
      setup.machine.nowMs += 50;
      reader.runEvents(reader.threads[0]);
    }
    ok(isNextInMemory());
  });
}

test.run();
