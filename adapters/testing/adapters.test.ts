/** Tests every adapter with its real package, in each configuration of places.ts. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { extname } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open, type Tango } from '../../index.ts';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { PLACES, type Place, secondClient } from './places.ts';
import { defineCases } from './run-cases.ts';

const WRITER = new URL(`./other-writer-worker${extname(import.meta.url)}`, import.meta.url);

for (const place of someOf(PLACES, 1)) {
  const adapters = suite(`adapters: ${place.name}`);
  let prepared: ReturnType<Place['prepare']>;
  let clients: Tango[] = [];
  /** A process that competes for the write lock of a shared store while the cases run. */
  let writer: ChildProcess | undefined;

  adapters.before(async () => {
    prepared = place.prepare();
    const tango = await open(prepared.options);
    clients = [tango, await secondClient(tango, prepared.options)];
    if (!prepared.options.processes) return;
    writer = fork(WRITER, [JSON.stringify(prepared.options)], { execArgv: [] });
    await within(60_000, 'the other process', once(writer, 'message'));
  });

  adapters.after(async () => {
    if (writer?.kill('SIGKILL')) await within(60_000, 'its exit', once(writer, 'exit'));
    for (const tango of clients.toReversed()) await tango.close();
    prepared[Symbol.dispose]();
    if (writer) assert.is(writer.signalCode, 'SIGKILL', 'the other process failed');
  });

  defineCases(adapters, () => clients);
  adapters.run();
}
