/**
 * A TCP proxy to a test's server that breaks at chosen requests and stays broken until restore() is called.
 */
import { connect, createServer, type Server, type Socket } from 'node:net';

export interface Break {
  /** Text that identifies the request. */
  readonly at: string;
  /** Whether the request still reaches the server, so that only its reply is lost. */
  readonly arrives: boolean;
}

/** The bytes retained from the previous chunk, because a request may be split across two chunks. */
const OVERLAP_BYTES = 100;

export class BreakingProxy {
  readonly #server: Server;
  readonly #port: number;
  readonly #sockets = new Set<Socket>();
  readonly #breaks: Break[];
  readonly #served: () => Promise<void>;
  #isBroken = false;
  #broke: () => void = () => {};
  url = '';

  private constructor(target: string, breaks: readonly Break[], served: () => Promise<void>) {
    this.#served = served;
    this.#port = Number(new URL(target).port);
    this.#breaks = [...breaks];
    this.#server = createServer((near) => this.#join(near));
  }

  /**
   * Starts a proxy.
   *
   * @param target A URL on this machine.
   * @param breaks The breaks, in the order in which they occur.
   * @param served Resolves once the server has processed the requests that it has received.
   */
  static async to(
    target: string,
    breaks: readonly Break[],
    served: () => Promise<void>,
  ): Promise<BreakingProxy> {
    const link = new BreakingProxy(target, breaks, served);
    await new Promise<void>((resolve) => link.#server.listen(0, '127.0.0.1', resolve));
    const { port } = link.#server.address() as { port: number };
    link.url = target.replace(/:\d+$/, `:${port}`);
    return link;
  }

  /** Resolves at the next break. */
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
    for (const [from, to] of [
      [near, far],
      [far, near],
    ]) {
      this.#sockets.add(from);
      from.on('error', () => {});
      from.on('close', () => {
        to.destroy();
        this.#sockets.delete(from);
      });
    }
    let last = Buffer.alloc(0);
    near.on('data', (bytes: Buffer) => {
      if (this.#isBroken) return;
      const text = Buffer.concat([last, bytes]);
      last = text.subarray(-OVERLAP_BYTES);
      const isBreak = this.#breaks.length > 0 && text.includes(this.#breaks[0].at);
      if (!isBreak) return void far.write(bytes);
      this.#isBroken = true;
      const { arrives } = this.#breaks.shift()!;
      if (arrives) far.write(bytes);
      void this.#served().then(() => {
        this.#end();
        this.#broke();
      });
    });
    far.on('data', (bytes: Buffer) => {
      if (!this.#isBroken) near.write(bytes);
    });
  }
}
