/** A worker that either owns a log and exits on request, or makes blocking calls on that log. */
import { setImmediate } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { attach, type OpenOptions, open, TangoError, type TangoHandle } from 'tangolog';

export type Ending = 'exit' | 'throw' | 'return' | 'close';
export type BlockingCall =
  | 'setSync'
  | 'transactSync'
  | 'appendSync'
  | 'slowAppendSync'
  | 'trimSync';
export type EndingData =
  | { readonly options: OpenOptions }
  | { readonly handle: TangoHandle; readonly call: BlockingCall }
  | { readonly handle: TangoHandle; readonly turns: number };

async function own(options: OpenOptions): Promise<void> {
  const tango = await open(options);
  parentPort?.postMessage(tango.handle);
  parentPort?.once('message', (ending: Ending) => {
    if (ending === 'exit') process.exit();
    if (ending === 'throw') throw new Error('the owner fails');
    if (ending === 'close') void tango.close();
  });
}

/**
 * Loops over a blocking call without yielding to the event loop. Reports the error code of the loop and of
 * later calls.
 */
async function block(handle: TangoHandle, call: BlockingCall): Promise<void> {
  const tango = await attach(handle);
  const map = await tango.map<number, number>('orders');
  const calls: Record<BlockingCall, (i: number) => unknown> = {
    setSync: (i) => map.setSync(i % 100, i),
    transactSync: (i) => tango.transactSync(() => map.setSync(0, (map.get(0) ?? 0) + i + 1)),
    appendSync: () => tango.log.appendSync(new Uint8Array(8)),
    slowAppendSync: () => {
      for (const endMs = performance.now() + 5; performance.now() < endMs; );
      tango.log.appendSync(new Uint8Array(8));
    },
    trimSync: () => tango.log.trimSync(tango.log.appendSync(new Uint8Array(8))),
  };
  const codeOf = (error: unknown): string => TangoError.from(error).code;
  const codes: string[] = [];
  parentPort?.postMessage('ready');
  try {
    for (let i = 0; ; i++) calls[call](i);
  } catch (error) {
    codes.push(codeOf(error));
  }
  for (const later of [
    () => map.set(1, -1),
    () => tango.flush(),
    () => tango.until(() => undefined),
  ]) {
    codes.push(await later().then(() => 'none', codeOf));
  }
  await tango.close().catch(() => {});
  parentPort?.postMessage(codes);
}

/**
 * Spins until the test opens the gate, yields to the event loop `turns` times, and then makes a blocking
 * call.
 */
async function blockLater(handle: TangoHandle, turns: number): Promise<void> {
  const map = await (await attach(handle)).map('orders');
  const gate = new Int32Array(new SharedArrayBuffer(4));
  await setImmediate();
  parentPort?.postMessage(gate);
  while (gate[0] === 0) performance.now();
  for (let turn = 0; turn < turns; turn++) await setImmediate();
  try {
    map.setSync(turns, turns);
    parentPort?.postMessage('none');
  } catch (error) {
    parentPort?.postMessage(TangoError.from(error).code);
  }
}

const data = workerData as EndingData;
if ('options' in data) void own(data.options);
else if ('turns' in data) void blockLater(data.handle, data.turns);
else void block(data.handle, data.call);
