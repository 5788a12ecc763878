/**
 * `tango.dashboard()`: serves the page and its data to this machine alone, until the log is closed.
 *
 *   GET /          the page
 *   GET /events    its panels, an event a second
 *   GET /figures   the figures as JSON, an event a second
 *
 * Every user of the machine can reach the port. So keys, values and errors of jobs are only below /SECRET/,
 * which has the same three, and
 *
 *   GET /SECRET/entries?map=NAME   the entries of a map
 *
 * A page of any other site may send requests here as well, and may give this address a name of its own. So a
 * request for another host is refused, and no other origin may read an answer.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { checkInteger, checkKeys } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { apart, performance, unheldDelay } from '../../shared-memory/real-time.ts';
import { inTurns } from '../log/turns.ts';
import type { Html } from './html.ts';
import { type FiguresSource, type LogFigures, Viewers } from './log-figures.ts';
import { PAGE_POLICY, page, stillPage } from './page.ts';
import { type ObjectPanels, panels } from './panels.ts';

/** No other machine can reach it. */
const ADDRESS = '127.0.0.1';
const PORT_MAX = 65_535;
const VIEWERS_MAX = 16;
const SECRET_BYTES = 16;
/** How long a page waits for its objects; after that they follow with its events. */
const LOOK_MS_MAX = 1000;
const ENTRIES = '/entries?';
const HOST = /^(?:(?:[\w-]+\.)*localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d{1,5})?$/i;
const HEADERS = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': PAGE_POLICY,
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
};

export interface DashboardOptions {
  /** Of 127.0.0.1, 0 … 65,535; default 0: a free one. */
  readonly port?: number | undefined;
}

export interface Dashboard extends AsyncDisposable {
  /** For a browser on this machine, and for `tangolog top`. */
  readonly url: string;
  /** As `url`, and also shows the entries of maps and single jobs. Has a secret in it: do not log it. */
  readonly dataUrl: string;
  /** Frees the port, and ends what is being shown. Happens by itself when this thread closes the log. */
  close(): Promise<void>;
}

/** What is shown of objects, whose classes are not known here. */
export interface ObjectPages {
  /** Reads them again. Never rejects. */
  look(): Promise<void>;
  /** As of the last look. */
  panels(showsData: boolean): ObjectPanels;
  /** Rejects with ERR_INVALID_ARGUMENT if there is no such page. */
  entries(query: URLSearchParams): Promise<Html>;
}

/** `left` is raised when the thread leaves the log, and `closed` then makes the error. */
export async function openDashboard(
  source: Omit<FiguresSource, 'clock'>,
  options: DashboardOptions,
  left: AbortSignal,
  closed: () => TangoError,
  objects?: ObjectPages,
): Promise<Dashboard> {
  checkKeys('dashboard', options, ['port']);
  const port = checkInteger('port', options.port ?? 0, 0, PORT_MAX);
  const secret = randomBytes(SECRET_BYTES).toString('hex');
  const server = dashboardServer(new Viewers({ ...source, clock: performance }), objects, secret);
  // A listener shared by the processes of a cluster would not be in this one.
  server.listen({ host: ADDRESS, port, exclusive: true });
  await once(server, 'listening').catch((cause: Error) => {
    const text = `port must be one that is free, and that this process may use: port=${port}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: ${cause.message}`, { cause });
  });
  server.unref();
  let ended: Promise<void> | undefined;
  const close = (): Promise<void> => {
    ended ??= apart(async () => {
      server.close().closeAllConnections();
      await once(server, 'close');
    });
    left.removeEventListener('abort', close);
    return inTurns(ended);
  };
  if (left.aborted) {
    await close();
    throw closed();
  }
  left.addEventListener('abort', close);
  const url = `http://${ADDRESS}:${(server.address() as AddressInfo).port}/`;
  const dashboard = { url, dataUrl: `${url}${secret}/`, close, [Symbol.asyncDispose]: close };
  // A program that logs the whole object does not give the secret away.
  return Object.defineProperty(dashboard, 'dataUrl', { enumerable: false });
}

export function dashboardServer(viewers: Viewers, objects?: ObjectPages, secret?: string): Server {
  const allPanels = (figures: LogFigures, showsData: boolean) => ({
    ...panels(figures),
    ...objects?.panels(showsData),
  });
  const [events, dataEvents] = [false, true].map((showsData) =>
    encodedOnce((figures) => {
      // For the next second: the figures of the log do not wait for the objects.
      void objects?.look();
      return JSON.stringify(allPanels(figures, showsData));
    }),
  );
  const data = encodedOnce((figures) => JSON.stringify(figures));
  const server = createServer((request, response) => {
    if (!HOST.test(request.headers.host ?? '')) {
      return refuse(response, 403, 'only localhost and its addresses are answered');
    }
    if (request.method !== 'GET') return refuse(response, 405, 'only GET is answered');
    const { path, showsData } = routeOf(request.url ?? '', secret);
    if (path === '/events') return stream(viewers, response, showsData ? dataEvents : events);
    if (path === '/figures') return stream(viewers, response, data);
    if (path === '/') {
      return sendPage(response, async () => {
        await Promise.race([
          objects?.look(),
          unheldDelay(LOOK_MS_MAX, new AbortController().signal),
        ]);
        return page(allPanels(viewers.now(), showsData));
      });
    }
    if (showsData && objects !== undefined && path.startsWith(ENTRIES)) {
      const query = new URLSearchParams(path.slice(ENTRIES.length));
      return sendPage(response, async () => stillPage(await objects.entries(query)));
    }
    refuse(response, 404, 'there is nothing here but /, /events and /figures');
  });
  server.on('connection', (socket) => socket.unref());
  // Accepting may fail, as when no file descriptor is left: that must not end the program.
  server.on('error', () => {});
  return server;
}

function routeOf(url: string, secret: string | undefined): { path: string; showsData: boolean } {
  const wanted = Buffer.from(`/${secret}/`);
  const given = Buffer.from(url.slice(0, wanted.length));
  const isLikeSecret = secret !== undefined && given.length === wanted.length;
  const showsData = isLikeSecret && timingSafeEqual(given, wanted);
  return { path: showsData ? url.slice(wanted.length - 1) : url, showsData };
}

function refuse(response: ServerResponse, status: number, why: string): void {
  const allow = status === 405 ? { Allow: 'GET' } : {};
  response.writeHead(status, { ...HEADERS, ...allow, 'Content-Type': 'text/plain; charset=utf-8' });
  response.end(`${why}\n`);
}

async function sendPage(response: ServerResponse, make: () => Promise<string>): Promise<void> {
  let text: string;
  try {
    text = await make();
  } catch (error) {
    const isMissing = error instanceof TangoError && error.code === 'ERR_INVALID_ARGUMENT';
    if (isMissing) return refuse(response, 404, error.message);
    return refuse(response, 500, `the log cannot be shown: ${(error as Error).message}`);
  }
  response.writeHead(200, { ...HEADERS, 'Content-Type': 'text/html; charset=utf-8' });
  response.end(text);
}

type Encoder = (figures: LogFigures) => string;

function stream(viewers: Viewers, response: ServerResponse, encode: Encoder): void {
  if (viewers.count >= VIEWERS_MAX) return refuse(response, 503, `${VIEWERS_MAX} look already`);
  response.writeHead(200, { ...HEADERS, 'Content-Type': 'text/event-stream' });
  const leave = viewers.add({
    show(figures) {
      // A viewer that does not keep up misses a second, and costs no memory.
      if (!response.writableNeedDrain) response.write(`data: ${encode(figures)}\n\n`);
    },
    end: () => response.end(),
  });
  response.once('close', leave);
}

/** Encodes the figures of a second once, for all viewers. */
function encodedOnce(encode: Encoder): Encoder {
  let last: LogFigures | undefined;
  let text = '';
  return (figures) => {
    if (figures !== last) text = encode(figures);
    last = figures;
    return text;
  };
}
