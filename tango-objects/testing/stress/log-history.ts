/** Converts the records of log clients into histories, and checks a batch of them. */
import type { LogEntry, Position } from '../../../runtime/log/log-entry.ts';
import type { SharedLog } from '../../../runtime/shared-log.ts';
import {
  checkLog,
  type FinalState,
  type LoggedOperation,
} from '../../../runtime/simulation/log-checker.ts';
import { checkStream, scannedPositions } from '../../../runtime/simulation/log-scan.ts';
import { checkedIdentityOf } from '../support/checked-identity.ts';
import type { ClientRecord } from './object-client.ts';

export const STREAMS = [1, 2, 3, 4] as const;

/**
 * The input of a record. A read returns `Found`, a play returns `Played`, and the other calls
 * return a position.
 */
export type LogCall =
  | { readonly kind: 'append'; readonly value: number }
  | { readonly kind: 'read'; readonly position: Position }
  | { readonly kind: 'play'; readonly stream: number }
  | { readonly kind: 'tail' };

export type Found = Exclude<FinalState, 'lost'>;
export type Played = [position: Position, value: number][];

/** Represents the trim of everything below the batch, before the batch started. */
const TRIM: LoggedOperation = {
  kind: 'trim prefix',
  client: 0,
  call: -2,
  return: -1,
  position: 0,
  value: '',
  outcome: 'ok',
};

/** Reads every position from `base` onwards and returns the batch's violations. No client may be working. */
export async function auditBatch(
  log: SharedLog,
  base: Position,
  records: readonly ClientRecord[],
): Promise<string[]> {
  const tail = await log.tail();
  const entries: LogEntry[] = [];
  for (let position = base; position < tail; position++) entries.push(await log.read(position));
  const history = records.flatMap((record) => operationsOf(record, base));
  const violations = [
    ...checkBatch(history, entries.map(foundIn)),
    ...checkCursors(records, entries),
  ];
  for (const stream of STREAMS) {
    const checked = checkStream(log, stream, base, scannedPositions(entries, stream));
    await checked.catch((error) => violations.push(String(error)));
  }
  return violations;
}

export function foundIn(entry: LogEntry): Found {
  return entry.kind === 'data' ? { value: String(valueIn(entry.payload)) } : entry.kind;
}

/** Converts a record for the checker. Positions are relative to `base`, so lower positions are negative. */
export function operationsOf(
  { input, output, outcome, ...times }: ClientRecord,
  base: Position,
): LoggedOperation[] {
  const call = input as LogCall;
  const at = (
    position: Position,
    value: unknown,
    reported: LoggedOperation['outcome'],
  ): LoggedOperation => ({
    kind: call.kind,
    ...times,
    position: position - base,
    value: String(value),
    outcome: reported,
  });
  if (outcome !== 'ok') {
    if (call.kind !== 'append') return [];
    return [at(base - 1, call.value, outcome === 'fail' ? 'failed' : 'unknown')];
  }
  if (call.kind === 'append') return [at(output as Position, call.value, 'ok')];
  if (call.kind === 'tail') return [at(output as Position, '', 'ok')];
  if (call.kind === 'play') return (output as Played).map((entry) => at(...entry, 'value'));
  const found = output as Found;
  return [
    typeof found === 'string'
      ? at(call.position, '', found)
      : at(call.position, found.value, 'value'),
  ];
}

/**
 * Returns the violations in a batch. `final` is the state of every position from the batch's base to the
 * tail.
 */
export function checkBatch(
  history: readonly LoggedOperation[],
  final: readonly FinalState[],
): string[] {
  const violations = checkLog([TRIM, ...history], final).map(
    ({ rule, text }) => `rule ${rule}: ${text}`,
  );
  const acknowledged = history.filter(({ kind, outcome }) => kind === 'append' && outcome === 'ok');
  if (acknowledged.length === 0) violations.push('the batch has no acknowledged append');
  for (const { position, value } of acknowledged) {
    const there = final[position];
    const found = typeof there === 'object' ? `value ${there.value}` : (there ?? 'no position');
    if (found === `value ${value}`) continue;
    violations.push(
      `an acknowledged entry is lost: position=${position}, ${value}, found ${found}`,
    );
  }
  // No client trims during a batch.
  final.forEach((state, position) => {
    if (state === 'trimmed')
      violations.push(`position ${position} is trimmed, no client had trimmed it`);
  });
  return violations;
}

/**
 * Checks that each cursor delivered every entry of its stream exactly once between its first and last
 * entry. A client has one cursor per stream, which may start and stop anywhere.
 */
export function checkCursors(
  records: readonly ClientRecord[],
  entries: readonly LogEntry[],
): string[] {
  return STREAMS.flatMap((stream) => {
    const scan = scannedPositions(entries, stream);
    const plays = records.filter(({ input }) => (input as { stream?: number }).stream === stream);
    return [...new Set(plays.map(({ client }) => client))].flatMap((client) => {
      const own = plays.filter((one) => one.client === client);
      // The client may have received entries that it could not record.
      if (own.some(({ outcome }) => outcome !== 'ok')) return [];
      const positions = own.flatMap(({ output }) =>
        (output as Played).map(([position]) => position),
      );
      // Lanes that share a cursor may record entries out of order.
      positions.sort((a, b) => a - b);
      const first = scan.indexOf(positions[0]);
      const missed = positions.findIndex((position, i) => scan[first + i] !== position);
      if (missed < 0) return [];
      const [got, expected] = [positions[missed], scan[first + missed] ?? 'one of its entries'];
      return [`client ${client} was handed ${got} of stream ${stream}, not ${expected}`];
    });
  });
}

/** Returns the value that is unique to an entry's append. Throws if the payload is corrupt. */
export function valueIn(payload: Uint8Array): number {
  return checkedIdentityOf(payload).sequence;
}
