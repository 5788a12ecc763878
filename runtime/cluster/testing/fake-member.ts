/** A fake etcd member whose replies the test supplies. */
import http2, { type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { Method } from '../etcd/etcd-messages.ts';
import { encode, type Fields, type MessageGiven } from '../etcd/protobuf.ts';

export interface Reply {
  /** The gRPC status code. Defaults to 0 (OK). */
  readonly status?: number;
  readonly text?: string;
  readonly message?: Buffer;
}

export function replyTo<Answer extends Fields>(
  { response }: Method<Fields, Answer>,
  given: MessageGiven<Answer>,
): Reply {
  return { message: encode(response, given) };
}

export class FakeMember {
  readonly url: string;
  /** The method paths of the calls received so far. */
  readonly paths: string[];
  readonly #server: http2.Http2Server;

  private constructor(server: http2.Http2Server, paths: string[]) {
    this.#server = server;
    this.paths = paths;
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** Starts the server. `reply` receives each call's path and its authentication token, if any. */
  static async start(
    reply: (path: string, token: string | undefined) => Reply,
  ): Promise<FakeMember> {
    const paths: string[] = [];
    // With the default of 10 MB, Node resets streams when many large messages are in flight.
    const server = http2.createServer({ maxSessionMemory: 1000 });
    server.on('stream', (stream: ServerHttp2Stream, { ':path': path = '', token }) => {
      paths.push(path);
      const { status = 0, text = '', message } = reply(path, token as string | undefined);
      const trailers = { 'grpc-status': `${status}`, 'grpc-message': text };
      stream.on('error', () => {});
      stream.on('wantTrailers', () => stream.sendTrailers(trailers));
      // Like a real member, reply only after the whole request has arrived.
      stream.resume().on('end', () => {
        // The client may have cancelled the call.
        if (stream.destroyed || stream.closed) return;
        stream.respond({ ':status': 200 }, { waitForTrailers: true });
        const head = Buffer.alloc(5);
        head.writeUInt32BE(message?.length ?? 0, 1);
        stream.end(message === undefined ? '' : Buffer.concat([head, message]));
      });
    });
    await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', () => resolve()));
    return new FakeMember(server, paths);
  }

  stop(): void {
    this.#server.close();
  }
}
