/**
 * A TCP proxy to a test's server that breaks at chosen requests and stays broken until restore() is called.
 */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { type Frame, FrameReader, FrameType, HEADER_BYTES } from './http2-frames.ts';

export interface Break {
  /** Text that identifies the request. */
  readonly at: string;
  /** Whether the request still reaches the server, so that only its reply is lost. */
  readonly arrives: boolean;
}

/** The bytes retained from the previous frame, because a request may be split across two frames. */
const OVERLAP_BYTES = 100;

export class BreakingProxy {
  readonly #server: Server;
  readonly #port: number;
  readonly #sockets = new Set<Socket>();
  readonly #breaks: Break[];
  #isBroken = false;
  #broke: () => void = () => {};
  url = '';

  private constructor(target: string, breaks: readonly Break[]) {
    this.#port = Number(new URL(target).port);
    this.#breaks = [...breaks];
    this.#server = createServer((near) => this.#join(near));
  }

  /**
   * Starts a proxy.
   *
   * @param target A URL on this machine.
   * @param breaks The breaks, in the order in which they occur.
   */
  static async to(target: string, breaks: readonly Break[]): Promise<BreakingProxy> {
    const link = new BreakingProxy(target, breaks);
    await new Promise<void>((resolve) => link.#server.listen(0, '127.0.0.1', resolve));
    const { port } = link.#server.address() as { port: number };
    link.url = target.replace(/:\d+$/, `:${port}`);
    return link;
  }

  /** Resolves at the next break. If the request arrives, the server has executed it by then. */
  broken(): Promise<void> {
    return new Promise((resolve) => {
      this.#broke = resolve;
    });
  }

  restore(): void {
    this.#isBroken = false;
  }

  async close(): Promise<void> {
    this.#end();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #end(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #join(near: Socket): void {
    if (this.#isBroken) return void near.destroy();
    const far = connect(this.#port, '127.0.0.1');
    /** The stream of the request whose reply is to be lost, until that reply comes. */
    let awaited: number | undefined;
    const finishBreak = (): void => {
      awaited = undefined;
      this.#end();
      this.#broke();
    };
    for (const socket of [near, far]) {
      this.#sockets.add(socket);
      socket.on('error', () => {});
      socket.on('close', () => {
        this.#sockets.delete(socket);
        if (awaited === undefined) (socket === near ? far : near).destroy();
        else if (socket === far) finishBreak();
      });
    }
    let last = Buffer.alloc(0);
    onFrames(near, ({ bytes, type, stream }) => {
      if (!this.#isBroken && type === FrameType.DATA && this.#breaks.length > 0) {
        const text = Buffer.concat([last, bytes.subarray(HEADER_BYTES)]);
        last = text.subarray(-OVERLAP_BYTES);
        if (text.includes(this.#breaks[0].at)) {
          this.#isBroken = true;
          if (this.#breaks.shift()!.arrives) awaited = stream;
          else finishBreak();
        }
      }
      if (!this.#isBroken || (stream === awaited && type === FrameType.DATA)) far.write(bytes);
    });
    onFrames(far, ({ bytes, type, stream }) => {
      // The client needs window updates to send the rest of a large request.
      if (!this.#isBroken || type === FrameType.WINDOW_UPDATE) near.write(bytes);
      else if (stream === awaited) finishBreak();
    });
  }
}

function onFrames(socket: Socket, onFrame: (frame: Frame) => void): void {
  const reader = new FrameReader();
  socket.setNoDelay().on('data', (chunk: Buffer) => {
    for (const frame of reader.read(chunk)) if (!socket.destroyed) onFrame(frame);
  });
}
