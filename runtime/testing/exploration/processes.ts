/** The kinds of process in an explored log. Each process may start at any point. */
import type { UnitId } from '../../../actors/actor-ids.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { EntryPlacer } from '../../cluster/entry-placer.ts';
import { AppendMany } from '../../log/append-many.ts';
import { fillPosition } from '../../log/chain.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { LogEntry } from '../../log/log-entry.ts';
import { type Procedure, pause } from '../../log/procedure.ts';
import { readPosition } from '../../log/read.ts';
import { rebuildOne } from '../../recovery/rebuild.ts';
import { type Plan, reconfigure } from '../../recovery/reconfigure.ts';
import { diagnose, isSealed, repair } from '../../recovery/repair.ts';
import { identityOf, JUNK } from './log-view.ts';
import type { ProcessSpec, Report } from './process.ts';

type Traits = Pick<ProcessSpec, 'takeovers' | 'mortal' | 'watches' | 'link'>;

/** Appends `times` entries to `streams`, one after the other. */
export function appender(
  name: string,
  { streams = [], times = 1, ...traits }: Traits & { streams?: number[]; times?: number } = {},
): ProcessSpec {
  return {
    ...traits,
    name,
    begin(client, report) {
      let sequence = 0;
      const next = (): void => {
        if (sequence === times) return;
        const what = identityOf(client.incarnation, ++sequence);
        client.append(Uint8Array.of(sequence), streams, false, {
          done: (position) => {
            report({ kind: 'appended', position, what });
            next();
          },
          failed: (error) =>
            report(isRejection(error) ? { kind: 'refused', position: -1, what } : failed(error)),
        });
      };
      next();
    },
  };
}

/** Appends two entries to `streams` as one batch, over the mailbox link. */
export function batchAppender(name: string, streams: number[] = []): ProcessSpec {
  return {
    name,
    link: 'mailbox',
    begin(client, report) {
      const done = (positions: number[]): void => {
        if (positions[0] > positions[1]) report(failed(`out of order: ${positions}`));
        for (const [i, position] of positions.entries()) {
          report({ kind: 'appended', position, what: identityOf(client.incarnation, i + 1) });
        }
      };
      const completion = { done, failed: (error: unknown) => report(failed(error)) };
      new AppendMany(client, [Uint8Array.of(1), Uint8Array.of(2)], { streams }, completion).start();
    },
  };
}

/** Returns true if the append failed because every unit that staged the entry has left the log. */
function isRejection(error: unknown): boolean {
  return error instanceof TangoError && error.code === 'ERR_ACTOR_EXITED' && !('position' in error);
}

function failed(error: unknown) {
  const code = error instanceof TangoError ? `${error.code}: ` : '';
  const what = error instanceof Error ? `${code}${error.message}` : String(error);
  return { kind: 'failed', position: -1, what } as const;
}

function process(
  name: string,
  traits: Traits,
  body: (client: LogClient, report: Report) => Procedure<void>,
): ProcessSpec {
  function* begun(client: LogClient, report: Report): Procedure<void> {
    yield* pause(0);
    yield* body(client, report);
  }
  return {
    ...traits,
    name,
    begin: (client, report) =>
      client.run(begun(client, report), {
        done: () => {},
        failed: (error) => report(failed(error)),
      }),
  };
}

/** The writer id of all entries that gateways place. */
const REMOTE_WRITER = 1000;

/** Returns the identity of the entry at a position, in a log that only gateways append to. */
export function placedAt(position: number): string {
  return identityOf(REMOTE_WRITER, position + 1);
}

/**
 * The gateway of a log that follows a cluster's log. It places `count` entries, starting at position 0.
 * With `after`, it first waits for the process that many places earlier in the list to exit.
 */
export function placer(
  name: string,
  count: number,
  { after = 0, ...traits }: Traits & { after?: number } = {},
): ProcessSpec {
  return process(name, { ...traits, watches: after > 0 }, function* (client, report) {
    const before = client.incarnation - after;
    while (after > 0 && client.membership.lives(before)) yield* pause(0);
    const entries = new EntryPlacer(client, () => pause(0));
    for (let position = 0; position < count; position++) {
      const payload = Uint8Array.of(position);
      const entry = {
        kind: 0,
        writer: REMOTE_WRITER,
        sequence: position + 1,
        streams: [1],
        payload,
      } as const;
      yield* entries.place(position, entry);
      report({ kind: 'appended', position, what: placedAt(position) });
    }
  });
}

function reportEntry(report: Report, entry: LogEntry): void {
  const { kind, position } = entry;
  const what =
    kind === 'data' ? identityOf(entry.writer.thread, entry.writer.sequence) : kind && JUNK;
  report({ kind: 'read', position, what });
}

/** Fills the `positions` that are below the tail, as the hole filler does. */
export function filler(
  name: string,
  positions: readonly number[],
  traits: Traits = {},
): ProcessSpec {
  return process(name, traits, function* (client, report) {
    for (const position of positions) {
      if (position < client.tail()) reportEntry(report, yield* fillPosition(client, position));
    }
  });
}

/** Reads the `positions` that are below the tail. */
export function reader(
  name: string,
  positions: readonly number[],
  traits: Traits = {},
): ProcessSpec {
  return process(name, traits, function* (client, report) {
    for (const position of positions) {
      if (position < client.tail()) reportEntry(report, yield* readPosition(client, position));
    }
  });
}

/** Removes `unit` as lost, whether or not it is, unless it is the only replica of a chain. */
export function replacer(name: string, unit: UnitId, traits: Traits = {}): ProcessSpec {
  return process(name, traits, function* (client) {
    yield* reconfigure(client, withoutUnit(unit));
  });
}

function withoutUnit(unit: UnitId): Plan {
  const lost = new Set([unit]);
  return ({ map }) => {
    const alone = map.projection.ranges.some(({ extents }) =>
      extents.some(({ chain }) => chain.length === 1 && chain[0] === unit),
    );
    return map.has(unit) && !alone ? { lost } : undefined;
  };
}

/** Replaces the sequencer. */
export function sequencerReplacer(name: string, traits: Traits = {}): ProcessSpec {
  const plan: Plan = ({ map }) =>
    map.projection.sequencerSince === 1 ? { sequencer: 'replace' } : undefined;
  return process(name, traits, function* (client) {
    yield* reconfigure(client, plan);
  });
}

/** Acts as the monitor: waits for a failure and repairs the log once. */
export function repairer(name: string, traits: Traits = {}): ProcessSpec {
  return process(name, { ...traits, watches: true }, function* (client) {
    while (diagnose(client) === undefined && !isSealed(client)) yield* pause(0);
    yield* repair(client);
  });
}

/** Removes `unit` as lost and rebuilds its data on the spare. */
export function restorer(name: string, unit: UnitId, traits: Traits = {}): ProcessSpec {
  return process(name, traits, function* (client) {
    yield* reconfigure(client, withoutUnit(unit));
    while (yield* rebuildOne(client));
  });
}
