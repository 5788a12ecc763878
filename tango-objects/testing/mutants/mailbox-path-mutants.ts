/** Mutants of the outbox's mailbox path, and of the way in which its callers wait. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TEST = 'tango-objects/testing/calls/mailbox-path';
const OUTBOX = 'runtime/objects/changes/outbox';
const FAST_PATH = 'runtime/objects/changes/fast-path';
const TRANSACTIONS = 'runtime/objects/changes/transactions';

function mutant(what: string, file: string, words: string, ...edits: Mutant['edits']): Mutant {
  return { what, file, edits, seenBy: [TEST, words] };
}

function starves(what: string, from: string, to: string): Mutant {
  const file = 'shared-memory/idle';
  return { what, file, edits: [[from, to]], seenBy: [file, /the event loop runs/] };
}

export const MAILBOX_PATH_MUTANTS: readonly Mutant[] = [
  mutant('the mailbox link appends a change through the lane', FAST_PATH, 'each kind of call', [
    'this.#context.client.usesFastPath && (this.isOpen || this.#revalidate())',
    'this.isOpen || this.#revalidate()',
  ]),
  mutant('the mailbox link appends a commit through the lane', TRANSACTIONS, 'each kind of call', [
    'if (!fastPath.tryOpen())',
    'if (!fastPath.tryOpen() && !fastPath.maySend())',
  ]),
  mutant('a store takes the mailbox path', FAST_PATH, 'a store keeps', [
    ' && !memory.capabilities.outlivesProcess',
    '',
  ]),
  mutant('the mailbox path checks no condition', FAST_PATH, 'at the data limit', [
    'this.#sendsMessages && (this.isOpen || this.#revalidate())',
    'this.#sendsMessages',
  ]),
  mutant('the mailbox path takes an entry of any size', OUTBOX, 'at the data limit', [
    'fastPath.fits(batch)',
    '!batch.isLarge',
  ]),
  mutant('the mailbox path ignores the loss of a session', OUTBOX, 'its session was lost', [
    'batch.generation < this.#context.session.losses',
    'false',
  ]),
  mutant('the mailbox path appends behind a trim', OUTBOX, 'behind a trim', [
    '!batch.asksOutcome || !this.#isBehindTrim()',
    'true',
  ]),
  mutant('the outbox seems idle on the mailbox path', OUTBOX, 'in flight, and a read', [
    'this.#isSending = true;\n        this.#sending = batch;',
    'this.#sending = batch;',
  ]),
  mutant('a read overlooks the entry on the mailbox path', OUTBOX, 'in flight, and a read', [
    'this.#sending = batch;',
    '',
  ]),
  mutant('the mailbox path holds nothing for a failed append', OUTBOX, 'a failed append', [
    'this.#tryBegin(batch, client.tail())',
    'this.#tryBegin(batch, undefined)',
  ]),
  mutant('a first attempt does not count as pending', TRANSACTIONS, 'a closing owner', [
    'client.pending.setCalls(true);',
    ';',
  ]),
  mutant(
    'a first attempt counts as pending only after its function',
    TRANSACTIONS,
    'cannot be stored',
    ['client.pending.setCalls(true);', ';'],
    ['if (calls.isPending)', 'client.pending.setCalls(true); if (calls.isPending)'],
  ),
  mutant('a first attempt without changes stays pending', TRANSACTIONS, 'a closing owner', [
    'client.pending.setCalls(false);',
    ';',
  ]),
  mutant('close() overlooks the transaction that calls it', 'runtime/drain', 'calls close', [
    'views.transactions.current === undefined',
    'true',
  ]),
  mutant('a thread polls ahead of a delayed result', 'runtime/log/client-host', 'not overtaken', [
    '!hasYieldedCallers()',
    'true',
  ]),
  starves(
    'a loop of awaited calls never leaves its tick',
    'Math.min(this.#yieldAtMs, this.#exchangeEndMs)',
    'Infinity',
  ),
  starves(
    'each awaited call extends the time slice of its tick',
    'this.#spin(task, this.#yieldAtMs)',
    'this.#spin(task)',
  ),
  {
    what: 'a thread polls before the pending microtasks have run',
    file: 'shared-memory/real-time',
    edits: [['queueMicrotask(() => nextTick(callback))', 'queueMicrotask(callback)']],
    seenBy: ['shared-memory/real-time', /microtasks/],
  },
  {
    what: 'a thread polls through a fake nextTick()',
    file: 'shared-memory/real-time',
    edits: [["String(nextTick).includes('_exiting')", 'true']],
    seenBy: ['shared-memory/real-time', /afterMicrotasks/],
  },
  {
    what: "a thread polls in its caller's async context",
    file: 'shared-memory/real-time',
    edits: [['inRootContext(() => queueMicrotask(', '(queueMicrotask(']],
    seenBy: ['shared-memory/real-time', /leaves the async context/],
  },
];
