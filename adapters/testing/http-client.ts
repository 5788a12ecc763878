/** An HTTP client for servers on this machine. It never retries, so every failure reaches the test. */
import { type Agent, type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { within } from '../../shared-memory/testing/within.ts';

export interface Reply {
  readonly status: number | undefined;
  readonly cookie: string | undefined;
  readonly body: string;
}

/** Sends a POST request. If `agent` is false, the request has its own connection. */
export function post(
  port: number,
  agent: Agent | false,
  path: string,
  headers: OutgoingHttpHeaders = {},
): Promise<Reply> {
  const reply = new Promise<IncomingMessage>((resolve, reject) => {
    const options = { host: '127.0.0.1', port, agent, path, headers, method: 'POST' };
    request(options, resolve).on('error', reject).end();
  }).then(async (response) => ({
    status: response.statusCode,
    cookie: response.headers['set-cookie']?.[0].split(';')[0],
    body: await text(response),
  }));
  return within(30_000, `the response to ${path}`, reply);
}
