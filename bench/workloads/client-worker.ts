/** The entry file of a client thread. Opens the client for its task and runs one load per request. */
import { workerData } from 'node:worker_threads';
import { processMs } from '../../cli/run/service-gaps.ts';
import { type RequestHandler, serveRequests } from '../harness/request-thread.ts';
import type { ClientAnswer, ClientData, LoadRequest } from './client-requests.ts';
import { openClient } from './client-tasks.ts';
import { isBlocking, paceOf, runLoad } from './load.ts';
import { LoadRecord } from './load-record.ts';
import { ThreadTime } from './thread-time.ts';

async function open(data: ClientData): Promise<RequestHandler<LoadRequest, ClientAnswer>> {
  const time = new ThreadTime();
  const client = await openClient(data, time);
  const record = new LoadRecord(data.plan, data.record);

  async function run(request: LoadRequest): Promise<ClientAnswer> {
    const { ms, window, share } = request;
    // Convert the request's times from the process's clock to this thread's clock.
    const offsetMs = processMs() - time.now();
    const startMs = request.startMs === undefined ? time.now() : request.startMs - offsetMs;
    const beginMs = request.beginMs === undefined ? startMs : request.beginMs - offsetMs;
    const pace = share && paceOf(share, beginMs, client.operationsPerCall);
    record.begin(startMs);
    // Discard the counts from before this load.
    client.takeCounts?.();
    await time.wait(startMs, false);
    await runLoad(client, { endMs: startMs + ms, window, pace }, record, time);
    return {
      operations: record.operations,
      counts: client.takeCounts?.() ?? {},
      blocked: isBlocking(client, window),
    };
  }

  return { run, [Symbol.asyncDispose]: () => client[Symbol.asyncDispose]() };
}

void serveRequests(() => open(workerData as ClientData));
