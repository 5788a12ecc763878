/** Lets a test act in the middle of a checkpoint, or between a checkpoint and its rebases. */
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { viewsOf } from './opened-logs.ts';

/** Starts a checkpoint, and delays its first append of `text`. Resolves to the function that resumes it. */
export async function stalledCheckpoint(
  tango: Tango,
  text: string,
): Promise<() => Promise<unknown>> {
  const { client } = viewsOf(tango);
  const target = client.sharedStore ?? client;
  const append = target.append.bind(target);
  let resume: (() => void) | undefined;
  target.append = (entry: Uint8Array | { payload: Uint8Array }, ...rest: unknown[]): void => {
    const payload = Buffer.from('payload' in entry ? entry.payload : entry);
    const copy = 'payload' in entry ? { ...entry, payload } : payload;
    const send = (): void => Reflect.apply(append, undefined, [copy, ...rest]);
    if (resume === undefined && payload.includes(text)) resume = send;
    else send();
  };
  const written = tango.checkpoint();
  await until('the checkpoint appends the text', () => resume !== undefined);
  return () => {
    resume!();
    return written;
  };
}

/** Writes a checkpoint, and returns the function that starts its rebases. */
export async function checkpointWithoutRebases(tango: Tango): Promise<() => void> {
  const { largeViews, host } = viewsOf(tango);
  const { onCheckpoint } = largeViews;
  let start = (): void => {};
  largeViews.onCheckpoint = (index) => {
    largeViews.onCheckpoint = onCheckpoint;
    start = () => {
      largeViews.onCheckpoint(index);
      host.kick();
    };
  };
  await tango.checkpoint();
  return start;
}
