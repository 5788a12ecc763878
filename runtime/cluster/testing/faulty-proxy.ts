/** A TCP proxy between a test and its server that can drop data, break connections or delay requests. */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { FrameReader } from './http2-frames.ts';

interface Held {
  readonly to: Socket;
  readonly bytes: Buffer;
}

export class FaultyProxy {
  readonly #server: Server;
  readonly #port: number;
  readonly #sockets = new Set<Socket>();
  /** Data sent to the server that has not been delivered yet. */
  #held: Held[] = [];
  #isHolding = false;
  #isCut = false;
  url = '';

  private constructor(target: string) {
    this.#port = Number(new URL(target).port);
    this.#server = createServer((near) => this.#join(near));
  }

  /** Starts a proxy to `target`, a URL on this machine. */
  static async to(target: string): Promise<FaultyProxy> {
    const link = new FaultyProxy(target);
    await new Promise<void>((resolve) => link.#server.listen(0, '127.0.0.1', resolve));
    const { port } = link.#server.address() as { port: number };
    link.url = target.replace(/:\d+$/, `:${port}`);
    return link;
  }

  /** Silently drops all data in both directions. */
  cut(): void {
    this.#isCut = true;
  }

  /** Closes the existing connections and forwards data on new ones. */
  restore(): void {
    this.#isCut = false;
    this.break();
  }

  /** Closes all connections. */
  break(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Holds back all data sent to the server from now on. */
  hold(): void {
    this.#isHolding = true;
  }

  /** Returns true if the held data includes a request that contains `text`, up to the end of the request. */
  holds(text: string): boolean {
    return [...new Set(this.#held.map(({ to }) => to))].some((socket) => {
      const chunks = this.#held.filter(({ to }) => to === socket).map(({ bytes }) => bytes);
      const frames = new FrameReader().read(Buffer.concat(chunks));
      const request = frames.find(({ bytes }) => bytes.includes(text));
      return frames.some(({ stream, endsData }) => endsData && stream === request?.stream);
    });
  }

  /** Closes the client side of all connections but retains the held data. New connections work normally. */
  strand(): void {
    this.#isHolding = false;
    for (const { to } of this.#held) this.#sockets.delete(to);
    this.break();
  }

  /** Delivers the held data to the server. */
  async deliver(): Promise<void> {
    const held = this.#held;
    this.#held = [];
    await Promise.all(
      held.map(({ to, bytes }) => new Promise<void>((resolve) => to.write(bytes, () => resolve()))),
    );
  }

  async close(): Promise<void> {
    this.break();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #join(near: Socket): void {
    const far = connect(this.#port, '127.0.0.1');
    for (const [from, to] of [
      [near, far],
      [far, near],
    ]) {
      this.#sockets.add(from);
      from.on('error', () => {});
      from.on('close', () => {
        // A stranded server-side socket stays open.
        if (this.#sockets.has(to)) to.destroy();
        this.#sockets.delete(from);
      });
      from.on('data', (bytes: Buffer) => {
        if (this.#isCut) return;
        if (from === near && this.#isHolding) this.#held.push({ to, bytes });
        else to.write(bytes);
      });
    }
  }
}
