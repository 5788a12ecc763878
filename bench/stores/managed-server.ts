/**
 * Runs a server for a benchmark in its own folder. A supervising shell kills the server and removes the
 * folder when this process disposes of the server, exits or is killed.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, type NetConnectOpts } from 'node:net';
import { setTimeout } from 'node:timers/promises';

/**
 * The supervising shell script. It waits until its standard input closes or it receives a signal, and then
 * kills the server and removes the folder. Only the server retains the standard error pipe, so that pipe
 * closes when the server exits.
 */
const SUPERVISOR = `
  trap : HUP INT TERM
  folder=$1
  shift
  "$@" >&2 &
  exec 2>/dev/null
  read _
  kill -9 $!
  wait $!
  rm -rf "$folder"`;
const START_MS_MAX = 30_000;
/** The timeout of one readiness probe. A connection that is made too early may never be answered. */
const PROBE_MS_MAX = 1000;
const POLL_MS = 20;
/** The number of trailing characters of the server's output that are retained for error messages. */
const OUTPUT_CHARS_MAX = 1000;

export interface ServerPlan {
  /** The name in error messages. */
  readonly name: string;
  /** The server's folder, which is deleted when the server stops. */
  readonly folder: string;
  readonly command: readonly string[];
  /** The address on which the server listens. */
  readonly address: NetConnectOpts;
  /** The request that checks whether the server is ready. */
  readonly probe: string;
  /** The prefix of the reply that a ready server sends to `probe`. */
  readonly readyReply: string;
}

/** Resolves when the server is ready. If it exits or times out, rejects with the end of its output. */
export async function startServer(plan: ServerPlan): Promise<AsyncDisposable> {
  const script = ['-c', SUPERVISOR, 'sh', plan.folder, ...plan.command];
  const supervisor = spawn('sh', script, { stdio: ['pipe', 'ignore', 'pipe'] });
  const exited = once(supervisor, 'exit');
  let output = '';
  supervisor.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    output = (output + chunk).slice(-OUTPUT_CHARS_MAX);
  });
  const stop = async (): Promise<void> => {
    supervisor.stdin.end();
    await exited;
  };
  const endMs = performance.now() + START_MS_MAX;
  while (performance.now() < endMs && !supervisor.stderr.readableEnded) {
    if (await isReady(plan)) return { [Symbol.asyncDispose]: stop };
    await setTimeout(POLL_MS);
  }
  const problem = supervisor.stderr.readableEnded
    ? 'exited'
    : `was not ready after ${START_MS_MAX} ms: address=${JSON.stringify(plan.address)}`;
  // Omit a leading partial line.
  const lines = output.slice(output.length === OUTPUT_CHARS_MAX ? output.indexOf('\n') + 1 : 0);
  await stop();
  throw new Error(`${plan.name} ${problem}: ${lines.trim()}`);
}

async function isReady({ address, probe, readyReply }: ServerPlan): Promise<boolean> {
  const socket = connect(address);
  try {
    socket.write(probe);
    const [reply] = await once(socket, 'data', { signal: AbortSignal.timeout(PROBE_MS_MAX) });
    return String(reply).startsWith(readyReply);
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
