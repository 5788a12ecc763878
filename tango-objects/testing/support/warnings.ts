/** Collects process warnings for a test. */
import { setImmediate } from 'node:timers/promises';

/** Returns the message and the detail of each warning with this code that `run` causes. Prints no warning. */
export async function warningsOf(code: string, run: () => unknown): Promise<string[]> {
  const found: string[] = [];
  const collect = (warning: Error & { code?: string; detail?: string }): void => {
    if (warning.code === code) found.push(`${warning.message}\n${warning.detail ?? ''}`);
  };
  // Node emits earlier warnings on the next tick. In a longer wait, a timer could warn without a listener.
  await new Promise((resolve) => process.nextTick(resolve));
  const printers = process.listeners('warning');
  process.removeAllListeners('warning').on('warning', collect);
  try {
    await run();
    await setImmediate();
    return found;
  } finally {
    process.off('warning', collect);
    for (const printer of printers) process.on('warning', printer);
  }
}
