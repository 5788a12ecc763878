/** A process that keeps writing to a shared store. Its argument is JSON with the options for open(). */
import { open } from '../../index.ts';
import { sleep } from '../../shared-memory/testing/within.ts';

async function main(): Promise<void> {
  await using tango = await open(JSON.parse(process.argv[2]));
  const writes = await tango.counter('writes of the other process', { durability: 'later' });
  process.send!('ready');
  while (process.connected) {
    await writes.add();
    await sleep(2);
  }
}

void main();
