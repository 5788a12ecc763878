/**
 * Shows which threads use which lock page of a shared store (processes/page-lock.ts). Each thread locks one
 * byte far past the end of the store's file, whose offset encodes the page's token and the thread's id. The
 * kernel releases the byte when the thread exits. Private pages have the token 0.
 */
import { type LockPage, PAGE_ID_END } from '../../shared-memory/lock-page.ts';
import { hasByteRanges, isRangeLocked, tryLockRange, unlockRange } from './system-lock.ts';

/** Tokens are below this number. The bytes lie between two areas of the roster (range-roster.ts). */
export const TOKEN_END = 2 ** 28;
const PAGES_AT = 2 ** 50;

/** What a thread needs to map a page (processes/page-mapping.ts). */
export interface PageName {
  readonly token: number;
  readonly nonce: number;
  /** The id of the System V segment. */
  readonly segment: number;
}

export interface PageUsers {
  /** The calling thread's id in its page. */
  readonly id: number;
  /** Returns whether another thread with this id in the same page is alive. */
  isAlive(id: number): boolean;
  /** Returns whether any thread uses the page with this token, which is not the caller's page. */
  isPageUsed(token: number): boolean;
  /** Returns whether any thread uses another page. Private pages count only with `countsPrivate`. */
  hasOtherPage(countsPrivate: boolean): boolean;
  /** Call it BEFORE closing the descriptor. */
  leave(): void;
}

/** Without byte ranges, all pages are private. */
const NO_USERS: PageUsers = {
  id: 1,
  isAlive: () => true,
  isPageUsed: () => false,
  hasOtherPage: (countsPrivate) => countsPrivate,
  leave: () => {},
};

/**
 * Adds the calling thread to the users of `page`. Returns undefined if another thread is testing the bytes
 * of that page, or has the id, in which case the call has to be repeated.
 */
export function tryUsePage(descriptor: number, page: LockPage): PageUsers | undefined {
  if (!hasByteRanges(descriptor)) return NO_USERS;
  const { token } = page;
  // Private pages cannot count their users together.
  const id = token === 0 ? 1 + Math.floor(Math.random() * (PAGE_ID_END - 1)) : page.nextId();
  if (!tryLockRange(descriptor, [byteOf(token) + id, 1])) return undefined;
  return {
    id,
    isAlive: (other) => isRangeLocked(descriptor, [byteOf(token) + other, 1]),
    isPageUsed: (other) => other < TOKEN_END && hasUsers(descriptor, other, other + 1),
    hasOtherPage: (countsPrivate) =>
      (countsPrivate && token === 0) ||
      hasUsers(descriptor, countsPrivate ? 0 : 1, token) ||
      hasUsers(descriptor, token + 1, TOKEN_END),
    leave: () => unlockRange(descriptor, [byteOf(token) + id, 1]),
  };
}

/** Returns whether a thread uses a page with a token in [from, end). The descriptor itself must not. */
export function hasUsers(descriptor: number, from = 0, end = TOKEN_END): boolean {
  if (end <= from || !hasByteRanges(descriptor)) return false;
  return isRangeLocked(descriptor, [byteOf(from), byteOf(end) - byteOf(from)]);
}

function byteOf(token: number): number {
  return PAGES_AT + token * PAGE_ID_END;
}
