/** Ways to read the log. The first three read the counter `b` without cached verdicts, and must agree. */
import type { Tango } from '../../tango.ts';
import { forgetVerdicts, type OpenedLogs } from './opened-logs.ts';

/** Reads on a new client, which first opens the counters in `names`. */
export async function onNewClient(
  logs: OpenedLogs,
  tango: Tango,
  names: readonly string[] = [],
): Promise<number> {
  forgetVerdicts(tango);
  const other = await logs.attach(tango);
  for (const name of names) await other.counter(name);
  return (await other.counter('b')).value;
}

export async function inHistory(tango: Tango, position = tango.log.tailSync()): Promise<number> {
  forgetVerdicts(tango);
  return (await (await tango.at(position)).counter('b')).value;
}

export async function inFeed(tango: Tango, from: number): Promise<number> {
  forgetVerdicts(tango);
  let sum = 0;
  for await (const { updates } of tango.changes({ from, to: tango.log.tailSync() })) {
    for (const { object, operation } of updates) if (object === 'b') sum += operation as number;
  }
  return sum;
}

/** Returns the operations on an object from position `from` onwards. */
export async function feedOf(tango: Tango, name: string, from: number): Promise<unknown[]> {
  const operations: unknown[] = [];
  for await (const { updates } of tango.changes({
    objects: [name],
    from,
    to: await tango.sync(),
  })) {
    for (const { operation } of updates) operations.push(operation);
  }
  return operations;
}
