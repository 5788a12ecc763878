/** The evidence of a result: how much work was done, on which path, and by how many threads. */
import { availableParallelism } from 'node:os';
import type { LinkKind } from '../../runtime/log/client-options.ts';
import type { Tango } from '../../runtime/tango.ts';

/** What an experiment counted while it measured a result. */
export interface Work {
  readonly succeeded: number;
  readonly failed?: number;
  readonly retried?: number;
  /** The messages that the threads of the log received. Undefined if no log is involved. */
  readonly messages?: number | undefined;
  /** The number of busy threads, including the threads of child processes. */
  readonly threads: number;
}

export type Evidence = ReturnType<typeof evidenceOf>;

/** Throws if no operation succeeded. */
export function evidenceOf(name: string, work: Work, cores = availableParallelism()) {
  const { succeeded, failed = 0, retried = 0, messages, threads } = work;
  if (!(succeeded > 0)) throw new Error(`no operation succeeded: name=${name}, failed=${failed}`);
  const path = messages === undefined ? {} : { messagesPerOperation: messages / succeeded };
  const load = { busyThreads: threads, cores, isOversubscribed: threads > cores };
  return { succeeded, failed, retried, ...path, ...load };
}

/** Adds the counts of several measurements of one result. */
export function sumOfWork(parts: readonly Work[]): Work {
  const sum = (name: keyof Work) => parts.reduce((total, part) => total + (part[name] ?? 0), 0);
  return {
    succeeded: sum('succeeded'),
    failed: sum('failed'),
    retried: sum('retried'),
    messages: parts.some(({ messages }) => messages !== undefined) ? sum('messages') : undefined,
    threads: Math.max(...parts.map(({ threads }) => threads)),
  };
}

/**
 * Starts counting the messages and retries of a log. The returned function takes the number of operations
 * that have succeeded since then. If `link` is given, it throws unless the operations used that link.
 */
export function watchLog(tango: Pick<Tango, 'stats'>, threads: number, link?: LinkKind) {
  const before = tango.stats().all;
  return (succeeded: number): Work => {
    const { received, conflicts, disturbedAppends } = tango.stats().all;
    const messages = received - before.received;
    const retried = conflicts + disturbedAppends - before.conflicts - before.disturbedAppends;
    if (link !== undefined && link !== (messages >= succeeded ? 'mailbox' : 'direct')) {
      const counts = `link=${link}, operations=${succeeded}, messages=${messages}`;
      throw new Error(`the operations did not use their link: ${counts}`);
    }
    return { succeeded, retried, messages, threads };
  };
}
