/**
 * The HTTP server behind `tango.dashboard()`. It serves only this machine, until the log is closed.
 *
 *   GET /          the page
 *   GET /events    the page's panels, one event per second
 *   GET /figures   the statistics as JSON, one event per second
 *
 * Every user of the machine can reach the port, so keys, values and job errors are served only under
 * /SECRET/, where SECRET is random for each dashboard. That prefix has the same three routes, and one more:
 *
 *   GET /SECRET/entries?map=NAME   the entries of a map
 *
 * Any web site can also send requests here, and can point its own host name at this address (DNS
 * rebinding). The server therefore rejects requests for other hosts, and lets no other origin read a
 * response.
 */

import { randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { checkInteger, checkKeys } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { inRootContext, performance, unrefDelay } from '../../shared-memory/real-time.ts';
import { timeSliced } from '../log/time-slices.ts';
import { checkCalls } from '../objects/base/signatures.ts';
import { type DashboardStats, type StatsSource, Viewers } from './dashboard-stats.ts';
import type { Html } from './html.ts';
import { page, pagePolicy, staticPage } from './page.ts';
import { type ObjectPanels, panels } from './panels.ts';

/** The loopback address, which no other machine can reach. */
const ADDRESS = '127.0.0.1';
const PORT_MAX = 65_535;
/** The maximum number of open `/events` and `/figures` streams. */
const VIEWERS_MAX = 16;
const SECRET_BYTES = 16;
/** How long a page request waits for the object panels. After that, they arrive with the page's events. */
const REFRESH_MS_MAX = 1000;
const ENTRIES_PATH = '/entries?';
/** The `Host` headers that are accepted: localhost, its subdomains, and loopback addresses. */
const LOCAL_HOST = /^(?:(?:[\w-]+\.)*localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d{1,5})?$/i;
const commonHeaders = () => ({
  'Content-Security-Policy': pagePolicy(),
  'Cache-Control': 'no-store',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
});

/** The options of {@link Tango.dashboard}. */
export interface DashboardOptions {
  /**
   * The port to listen on at 127.0.0.1, from 0 to 65,535. With 0, the system picks a free port. A port
   * that is in use, or that the process may not use, causes `ERR_INVALID_ARGUMENT`.
   * @default `0`
   */
  readonly port?: number | undefined;
}

/**
 * A running dashboard server, which {@link Tango.dashboard} returns. The event loop of the thread that
 * started it serves the page. Stop it with {@link close}, or declare it with `await using`. See
 * docs/operations/dashboard.md.
 *
 * @example
 * ```js
 * const dashboard = await tango.dashboard();
 * console.log(dashboard.url); // http://127.0.0.1:…/
 * await dashboard.close();
 * ```
 */
export interface Dashboard extends AsyncDisposable {
  /**
   * The dashboard's address, for a browser on this machine or for `tangolog top`. The page shows
   * statistics and the names of objects, and every user of the machine can open it.
   */
  readonly url: string;
  /**
   * The address of the same dashboard with your data: map entries, jobs and lock names. It contains a
   * random secret that is new for each dashboard, so treat it as a password and do not log it. The
   * property is not enumerable, so printing the dashboard object does not reveal it.
   */
  readonly dataUrl: string;
  /**
   * Stops the server, disconnects all viewers and frees the port. This also happens when the thread closes
   * the log.
   */
  close(): Promise<void>;
}

/**
 * Renders the object panels. It is implemented in tango-objects/, because the runtime does not know the
 * object classes.
 */
export interface ObjectPages {
  /** Reads the objects again, for later calls of panels(). Never rejects. */
  look(): Promise<void>;
  /** Renders the panels from the most recent look(). `showsData` is true under the secret prefix. */
  panels(showsData: boolean): ObjectPanels;
  /** Renders a page of a map's entries. Rejects with ERR_INVALID_ARGUMENT if there is no such page. */
  entries(query: URLSearchParams): Promise<Html>;
}

/**
 * Starts a dashboard server.
 *
 * @param detached Aborted when this thread detaches from the log.
 * @param closedError Creates the error to throw if the thread detaches during startup.
 */
export async function openDashboard(
  source: Omit<StatsSource, 'clock'>,
  options: DashboardOptions,
  detached: AbortSignal,
  closedError: () => TangoError,
  objects?: ObjectPages,
): Promise<Dashboard> {
  checkKeys('dashboard', options, ['port']);
  const port = checkInteger('port', options.port ?? 0, 0, PORT_MAX);
  const secret = randomBytes(SECRET_BYTES).toString('hex');
  const server = dashboardServer(new Viewers({ ...source, clock: performance }), objects, secret);
  // Without `exclusive`, a node:cluster worker would share a listener with other processes.
  server.listen({ host: ADDRESS, port, exclusive: true });
  await once(server, 'listening').catch((cause: Error) => {
    const text = `the port is in use or not permitted: port=${port}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: ${cause.message}; choose another port`, {
      cause,
    });
  });
  server.unref();
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => {
    closing ??= inRootContext(async () => {
      server.close().closeAllConnections();
      await once(server, 'close');
    });
    detached.removeEventListener('abort', close);
    return timeSliced(closing);
  };
  if (detached.aborted) {
    await close();
    throw closedError();
  }
  detached.addEventListener('abort', close);
  const url = `http://${ADDRESS}:${(server.address() as AddressInfo).port}/`;
  const dashboard = { url, dataUrl: `${url}${secret}/`, close, [Symbol.asyncDispose]: close };
  checkCalls(dashboard, 'dashboard', { async: 'close()' });
  // A non-enumerable property keeps the secret out of logs that print the whole object.
  return Object.defineProperty(dashboard, 'dataUrl', { enumerable: false });
}

export function dashboardServer(viewers: Viewers, objects?: ObjectPages, secret?: string): Server {
  const allPanels = (stats: DashboardStats, showsData: boolean) => ({
    ...panels(stats),
    ...objects?.panels(showsData),
  });
  const [publicEvents, dataEvents] = [false, true].map((showsData) =>
    encodedOnce((stats) => {
      // Refresh the objects for the next event, so that the log's statistics do not wait for them.
      void objects?.look();
      return JSON.stringify(allPanels(stats, showsData));
    }),
  );
  const statsEvents = encodedOnce((stats) => JSON.stringify(stats));
  const server = createServer((request, response) => {
    if (!LOCAL_HOST.test(request.headers.host ?? '')) {
      return sendError(response, 403, 'only localhost and loopback addresses are allowed');
    }
    if (request.method !== 'GET') return sendError(response, 405, 'only GET is allowed');
    const { path, showsData } = routeOf(request.url ?? '', secret);
    if (path === '/events') return stream(viewers, response, showsData ? dataEvents : publicEvents);
    if (path === '/figures') return stream(viewers, response, statsEvents);
    if (path === '/') {
      return sendPage(response, async () => {
        await Promise.race([
          objects?.look(),
          unrefDelay(REFRESH_MS_MAX, new AbortController().signal),
        ]);
        return page(allPanels(viewers.now(), showsData));
      });
    }
    if (showsData && objects !== undefined && path.startsWith(ENTRIES_PATH)) {
      const query = new URLSearchParams(path.slice(ENTRIES_PATH.length));
      return sendPage(response, async () => staticPage(await objects.entries(query)));
    }
    sendError(response, 404, 'not found: try /, /events or /figures');
  });
  server.on('connection', (socket) => socket.unref());
  // Accepting a connection can fail, for example when file descriptors run out. That must not crash the
  // program.
  server.on('error', () => {});
  return server;
}

/** Removes the secret prefix from `url`. `showsData` is true if the prefix was there. */
function routeOf(url: string, secret: string | undefined): { path: string; showsData: boolean } {
  const wanted = Buffer.from(`/${secret}/`);
  const given = Buffer.from(url.slice(0, wanted.length));
  const hasSecretLength = secret !== undefined && given.length === wanted.length;
  const showsData = hasSecretLength && timingSafeEqual(given, wanted);
  return { path: showsData ? url.slice(wanted.length - 1) : url, showsData };
}

function sendError(response: ServerResponse, status: number, reason: string): void {
  const allow = status === 405 ? { Allow: 'GET' } : {};
  response.writeHead(status, {
    ...commonHeaders(),
    ...allow,
    'Content-Type': 'text/plain; charset=utf-8',
  });
  response.end(`${reason}\n`);
}

async function sendPage(response: ServerResponse, render: () => Promise<string>): Promise<void> {
  let text: string;
  try {
    text = await render();
  } catch (error) {
    const isMissing = error instanceof TangoError && error.code === 'ERR_INVALID_ARGUMENT';
    if (isMissing) return sendError(response, 404, error.message);
    return sendError(response, 500, `the log cannot be shown: ${(error as Error).message}`);
  }
  response.writeHead(200, { ...commonHeaders(), 'Content-Type': 'text/html; charset=utf-8' });
  response.end(text);
}

type Encoder = (stats: DashboardStats) => string;

function stream(viewers: Viewers, response: ServerResponse, encode: Encoder): void {
  if (viewers.count >= VIEWERS_MAX)
    return sendError(response, 503, `too many viewers: max=${VIEWERS_MAX}`);
  response.writeHead(200, { ...commonHeaders(), 'Content-Type': 'text/event-stream' });
  const removeViewer = viewers.add({
    show(stats) {
      // A slow viewer skips this event instead of buffering it.
      if (!response.writableNeedDrain) response.write(`data: ${encode(stats)}\n\n`);
    },
    end: () => response.end(),
  });
  response.once('close', removeViewer);
}

/** Caches the encoding of the latest sample, so that it is computed once for all viewers. */
function encodedOnce(encode: Encoder): Encoder {
  let last: DashboardStats | undefined;
  let text = '';
  return (stats) => {
    if (stats !== last) text = encode(stats);
    last = stats;
    return text;
  };
}
