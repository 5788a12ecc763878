/** A thread that subscribes to a dashboard for the duration given in each request. */
import { get, type IncomingMessage } from 'node:http';
import { setTimeout } from 'node:timers/promises';
import { serveRequests } from '../../harness/threads.ts';

export interface ViewerRequest {
  readonly url: string;
  readonly ms: number;
}

void serveRequests<ViewerRequest>(async () => ({
  run: subscribe,
  async [Symbol.asyncDispose]() {},
}));

/** Resolves to the number of updates received. */
async function subscribe({ url, ms }: ViewerRequest): Promise<number> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(new URL('/events', url), { agent: false }, resolve).on('error', reject);
  });
  let text = '';
  response.setEncoding('utf8').on('data', (part) => {
    text += part;
  });
  await setTimeout(ms);
  response.destroy();
  return text.split('\n\n').length - 1;
}
