/**
 * Measures the requests per second of examples/service.ts and of the same service built on better-sqlite3.
 * Each runs as a new process with its store on disk. A visitor signs up and makes nine more requests. Three
 * of the ten requests wait for the disk.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Experiment } from '../../harness/experiment.ts';
import { spreadOf } from '../../harness/measure.ts';
import { isPeerInstalled } from '../../stores/peer-packages.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';

const EXTENSION = extname(import.meta.url);
const TANGOLOG_SERVICE = fileURLToPath(
  new URL(`../../../examples/service${EXTENSION}`, import.meta.url),
);
const SQLITE_SERVICE = fileURLToPath(
  new URL(`./sqlite-service-worker${EXTENSION}`, import.meta.url),
);
const PEER = 'better-sqlite3';
const REQUESTS_PER_VISIT = 10;
const RESPONSE_MS_MAX = 30_000;
const PHASES = ['requests, cold', 'requests, warm'];

const parameters = {
  clients: { quick: [2], full: [1, 64] },
  /** The number of visitors right after startup (cold), and the number that follow them (warm). */
  visitors: { quick: [2, 2], default: [500, 1500], full: [500, 3000] },
  rounds: { quick: 1, default: 1, full: 3 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'service',
  title: 'A complete HTTP service',
  description: 'The example service, cold and warm, compared with a better-sqlite3 version.',
  parameters,
  async run({ clients: counts, visitors, rounds }, report) {
    if (!existsSync(TANGOLOG_SERVICE))
      return report.note(
        'Nothing was measured: run this experiment from a checkout, which has examples/.',
      );
    for (const clients of counts) {
      const [tangologRounds, sqliteRounds]: number[][][] = [[], []];
      for (let round = 0; round < rounds; round++) {
        tangologRounds.push(await measure(TANGOLOG_SERVICE, clients, visitors));
        const trial = (signal: AbortSignal) => measure(SQLITE_SERVICE, clients, visitors, signal);
        const rates = isPeerInstalled(PEER) && (await report.tryPeer(PEER, trial));
        if (rates) sqliteRounds.push(rates);
      }
      for (const [phase, name] of PHASES.entries()) {
        const { median: value, ...details } = spreadOf(tangologRounds.map((rates) => rates[phase]));
        const sqliteRates = sqliteRounds.map((rates) => rates[phase]);
        const peers = sqliteRates.length === 0 ? {} : { [PEER]: spreadOf(sqliteRates).median };
        const result = { name, unit: 'requests/s', value, details, peers, parameters: { clients } };
        // This thread, the server and its job worker are busy. Any failed request rejects.
        report.add(result, {
          succeeded: rounds * visitors[phase] * REQUESTS_PER_VISIT,
          threads: 3,
        });
      }
    }
  },
};

/** Resolves to the requests per second of each phase. */
async function measure(
  program: string,
  clients: number,
  phases: readonly number[],
  signal?: AbortSignal,
) {
  using folder = new TrialFolder(tmpdir());
  const service = spawn(process.execPath, [program, folder.path], { stdio: ['ignore', 'pipe', 2] });
  signal?.addEventListener('abort', () => service.kill('SIGKILL'));
  const exited = once(service, 'exit');
  const failed = exited.then(() =>
    Promise.reject(new Error(`the service exited: program=${program}`)),
  );
  const sockets: Socket[] = [];
  try {
    const [line] = await Promise.race([once(service.stdout!, 'data'), failed]);
    const port = Number(/:(\d+)/.exec(String(line))?.[1]);
    while (sockets.length < clients) sockets.push(connectTo(port));
    const rates: number[] = [];
    let next = 0;
    for (const visitors of phases) {
      const [startMs, end] = [performance.now(), next + visitors];
      const visits = sockets.map(async (socket) => {
        while (next < end) await visit(socket, next++);
      });
      await Promise.race([Promise.all(visits), failed]);
      rates.push((1000 * REQUESTS_PER_VISIT * visitors) / (performance.now() - startMs));
    }
    return rates;
  } finally {
    for (const socket of sockets) socket.destroy();
    service.kill('SIGKILL');
    await exited;
  }
}

/** Opens a connection. `sendRequest` on it rejects if no response arrives within `RESPONSE_MS_MAX`. */
function connectTo(port: number): Socket {
  const socket = connect(port, '127.0.0.1').setEncoding('utf8');
  return socket.setTimeout(RESPONSE_MS_MAX, () => {
    // An idle connection has no request to reject.
    if (socket.listenerCount('data') === 0) return;
    socket.destroy(new Error(`the service did not respond: ms=${RESPONSE_MS_MAX}`));
  });
}

async function visit(socket: Socket, visitor: number): Promise<void> {
  const tag = `t${visitor % 50}`;
  const token = await sendRequest(socket, `POST /users?name=u${visitor}&tag=${tag}&tag=new`);
  const points = `POST /points?add=${(visitor * 7919) % 1000}`;
  const round = [points, 'GET /me', 'GET /top', `GET /tagged?tag=${tag}`];
  for (const request of ['GET /me', ...round, ...round]) await sendRequest(socket, request, token);
}

/**
 * Sends a raw request, because Node's HTTP client is slower than the service, and resolves to the body of
 * the response. Responses are short, so this assumes that each arrives in a single chunk.
 */
async function sendRequest(socket: Socket, request: string, token = ''): Promise<string> {
  socket.write(`${request} HTTP/1.1\r\nhost: localhost\r\nauthorization: ${token}\r\n\r\n`);
  const [response] = (await once(socket, 'data')) as [string];
  if (!response.startsWith('HTTP/1.1 20')) throw new Error(`${request} failed: ${response}`);
  return response.slice(response.indexOf('\r\n\r\n') + 4);
}
