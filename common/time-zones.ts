/**
 * The offsets of time zones. They come from Intl, because Temporal is optional in builds of Node 26, and
 * conda-forge's build omits it.
 */

/** How many time zones are cached: `tangolog bench structures`, row "add a cron job". */
const CACHED_MAX = 64;
/** The limit of a Date, on both sides of 1970. */
const TIME_MS_MAX = 8.64e15;

const formats = new Map<string, Intl.DateTimeFormat>();

/** Returns true for the name of a zone, and for an offset such as `+01:00`. */
export function isKnownZone(zone: string): boolean {
  try {
    formatOf(zone);
    return true;
  } catch {
    return false;
  }
}

/** Returns how many milliseconds the zone's clocks are ahead of UTC at `time`. */
export function offsetAt(zone: string, time: number): number {
  if (zone === 'UTC') return 0;
  const text = formatOf(zone).format(Math.max(-TIME_MS_MAX, Math.min(time, TIME_MS_MAX)));
  const [, sign, hours = 0, minutes = 0, seconds = 0] =
    /GMT([+−-])(\d+):(\d+)(?::(\d+))?/.exec(text) ?? [];
  const offset = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
  return sign === '+' ? offset : -offset;
}

function formatOf(timeZone: string): Intl.DateTimeFormat {
  if (formats.size > CACHED_MAX) formats.clear();
  const create = () => new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  return formats.getOrInsertComputed(timeZone, create);
}
