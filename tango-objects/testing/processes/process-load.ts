/** Processes whose threads run load-worker.ts on one log, and the check of their transactions. */
import type { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import type { Tango } from '../../tango.ts';
import { checkStrictSerializability } from '../checkers/strict-serializability.ts';
import { historyOf, type Note } from '../cluster/list-transactions.ts';
import { Notes } from '../stress/notes.ts';
import type { OpenedLogs } from '../support/opened-logs.ts';
import { moduleUrl, Peer } from './peer.ts';

export const THREADS = 2;

export class ProcessLoad {
  readonly peers: Peer[] = [];
  readonly #logs: OpenedLogs;
  readonly #seed: number;
  readonly #callsFolder: string | undefined;
  readonly #notes = new Notes<Note>();
  readonly #read: Note[] = [];
  #clients = 0;

  /** @param callsFolder If given, the threads also make map calls, and leave their notes there. */
  constructor(logs: OpenedLogs, seed: number, callsFolder?: string) {
    this.#logs = logs;
    this.#seed = seed;
    this.#callsFolder = callsFolder;
  }

  /** Starts the process with that index, after killing its predecessor. */
  async startProcess(index: number, options: OpenOptions): Promise<void> {
    await this.peers[index]?.kill();
    this.peers[index] = await this.#logs.addPeer(Peer.inProcess()).open(options);
    await Promise.all(Array.from({ length: THREADS }, (_, seat) => this.startThread(index, seat)));
  }

  /** Starts a thread, after terminating its predecessor. The process keeps it in `saved[seat]`. */
  startThread(index: number, seat: number): Promise<void> {
    const folders = { lists: this.#notes.folder, calls: this.#callsFolder };
    return this.peers[index].run(
      async ({ tango, saved, load }, url, seat, config) => {
        await (saved[seat] as Worker | undefined)?.terminate();
        const threads = await load<{ Worker: typeof Worker }>('node:worker_threads');
        const worker = new threads.Worker(new URL(url), {
          workerData: { ...config, handle: tango.handle },
        });
        saved[seat] = worker;
        await new Promise((resolve) => worker.once('message', resolve));
      },
      moduleUrl('processes/load-worker'),
      seat,
      { client: ++this.#clients, seed: this.#seed, folders },
    );
  }

  /** Returns all notes about transactions so far. */
  notes(): readonly Note[] {
    for (const note of this.#notes.read()) this.#read.push(note);
    return this.#read;
  }

  /** Checks the transactions, followed by a transaction that reads every list. Returns their number. */
  async check(tango: Tango): Promise<number> {
    const history = historyOf(this.notes());
    const lists = await tango.map<string, number[]>('lists');
    const keys = new Set(
      history.flatMap(({ operations }) => operations.map(({ key }) => `${key}`)),
    );
    const call = monotonicMs();
    const operations = [...keys].map(
      (key) => ({ type: 'read', key, values: lists.get(key) ?? [] }) as const,
    );
    history.push({ name: 'the last read', operations, outcome: 'ok', call, return: monotonicMs() });
    const { verdict, explanation, happened } = checkStrictSerializability(history);
    assert.is(verdict, 'ok', explanation);
    assert.ok(happened > history.length / 2, 'most transactions commit');
    return history.length;
  }
}
