/**
 * A process that writes to a store at full speed until its standard input ends. Step N sets the register
 * `step` to N and the key N % KEYS of the map `steps` to N and some padding, in one transaction. The process
 * prints the number of each step once it is acknowledged.
 *
 * Between runs of steps it fills and clears another map, so that the file grows and shrinks.
 */
import { open } from '../../../index.ts';

const KEYS = 16;
const PADDING = 'x'.repeat(2000);
const [BALLAST_KEYS, CYCLE_MS] = [400, 1500];

void writeSteps();

async function writeSteps(): Promise<void> {
  const tango = await open(JSON.parse(process.argv[2]));
  const step = await tango.register<number>('step');
  const steps = await tango.map<number, [number, string]>('steps');
  const ballast = await tango.map<number, string>('ballast');
  let isStopped = false;
  process.stdin.resume().on('end', () => {
    isStopped = true;
  });

  while (!isStopped) {
    for (let i = 0; i < BALLAST_KEYS; i++) await ballast.set(i, PADDING);
    await ballast.clear();
    const endMs = performance.now() + CYCLE_MS;
    while (!isStopped && performance.now() < endMs) {
      const acknowledged = await tango.transact(() => {
        const next = (step.get() ?? 0) + 1;
        step.set(next);
        steps.set(next % KEYS, [next, PADDING]);
        return next;
      });
      console.log(acknowledged);
    }
  }
  await tango.close();
}
