/** Reads a dashboard's statistics from its event stream, which sends one event per second. */
import { get, type IncomingMessage } from 'node:http';
import { show } from '../../common/arguments.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { type DashboardStats, STATS_FORMAT } from '../../runtime/dashboard/dashboard-stats.ts';

const RESPONSE_MS_MAX = 10_000;
const EVENT_CHARACTERS_MAX = 1024 * 1024;
const LOOPBACK = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])$/;

/**
 * Returns the URL of the statistics stream, given that URL or the dashboard's URL. `http://` is optional.
 * Throws UsageError if the host is not a loopback address.
 */
export function statsUrl(text: string): URL {
  const full = /^[a-z]+:\/\//i.test(text) ? text : `http://${text}`;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  const isPath = url?.pathname === '/' || url?.pathname === '/figures';
  if (url?.protocol !== 'http:' || !isPath) {
    throw new UsageError(`top needs the URL returned by tango.dashboard(): ${show(text)}`);
  }
  if (!LOOPBACK.test(url.hostname)) {
    throw new UsageError(`top connects only to this machine: ${show(url.hostname)}`);
  }
  return new URL('/figures', url);
}

/** Yields the statistics until the dashboard closes. Throws if no dashboard is listening at the URL. */
export async function* streamStats(url: URL, signal: AbortSignal): AsyncGenerator<DashboardStats> {
  const response = await connect(url, signal);
  let text = '';
  try {
    for await (const part of response.setEncoding('utf8') as AsyncIterable<string>) {
      text += part;
      const events = text.split('\n\n');
      text = events.pop() ?? '';
      if (text.length > EVENT_CHARACTERS_MAX) throw notADashboardError(url);
      for (const event of events) yield parse(event, url);
    }
  } catch (error) {
    // Ignore the error if the dashboard closed in the middle of an event, or the command was interrupted.
    if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET' && !signal.aborted) throw error;
  }
}

async function connect(url: URL, signal: AbortSignal): Promise<IncomingMessage> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = get(url, { signal, agent: false }, (message) => {
      request.setTimeout(0);
      resolve(message);
    });
    request.setTimeout(RESPONSE_MS_MAX, () => request.destroy(new Error('no answer')));
    request.on('error', (error) => {
      reject(new Error(`no dashboard answers at ${url.origin}: ${error.message}`));
    });
  });
  const isStream = response.headers['content-type'] === 'text/event-stream';
  if (response.statusCode === 200 && isStream) return response;
  response.destroy();
  if (response.statusCode === 503)
    throw new Error(`the dashboard at ${url.origin} has too many viewers`);
  throw notADashboardError(url);
}

function parse(event: string, url: URL): DashboardStats {
  let stats: Partial<DashboardStats> | null;
  try {
    stats = JSON.parse(event.replace(/^data: /, ''));
  } catch {
    throw notADashboardError(url);
  }
  if (stats?.format === STATS_FORMAT) return stats as DashboardStats;
  throw notADashboardError(url);
}

function notADashboardError(url: URL): Error {
  return new Error(`the server at ${url.origin} is not a dashboard of this tangolog version`);
}
