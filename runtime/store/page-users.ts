/**
 * Shows which threads use which lock page of a shared store (processes/page-lock.ts). Each thread locks one
 * byte far past the end of the store's file, whose offset encodes the page's number and the thread's id. The
 * kernel releases the byte when the thread exits. Private pages have the number 0.
 */
import { type LockPage, PAGE_ID_END } from '../../shared-memory/lock-page.ts';
import { hasByteRanges, isRangeLocked, tryLockRange, unlockRange } from './system-lock.ts';

/** Page numbers are below this number. The bytes lie between two areas of the roster (range-roster.ts). */
export const PAGE_NUMBER_END = 2 ** 28;
const PAGES_AT = 2 ** 50;
/** How many ids one call of tryUsePage() tries. */
const IDS_MAX = 64;

/** What a thread needs to map a page (processes/page-mapping.ts). */
export interface PageName {
  readonly pageNumber: number;
  readonly nonce: number;
  /** The id of the System V segment. */
  readonly segment: number;
}

export interface PageUsers {
  /** The calling thread's id in its page. */
  readonly id: number;
  /** Returns whether another thread with this id in the same page is alive. */
  isAlive(id: number): boolean;
  /** Returns whether any thread uses the page with this number, which is not the caller's page. */
  isPageUsed(pageNumber: number): boolean;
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
 * of that page, in which case the call has to be repeated.
 */
export function tryUsePage(descriptor: number, page: LockPage): PageUsers | undefined {
  if (!hasByteRanges(descriptor)) return NO_USERS;
  const { pageNumber } = page;
  let id = page.nextId();
  // Private pages share their bytes, so an id may be taken.
  for (
    let left = IDS_MAX;
    !tryLockRange(descriptor, [byteOf(pageNumber) + id, 1]);
    id = page.nextId()
  )
    if (--left === 0) return undefined;
  return {
    id,
    isAlive: (other) => isRangeLocked(descriptor, [byteOf(pageNumber) + other, 1]),
    isPageUsed: (other) => other < PAGE_NUMBER_END && hasUsers(descriptor, other, other + 1),
    hasOtherPage: (countsPrivate) =>
      (countsPrivate && pageNumber === 0) ||
      hasUsers(descriptor, countsPrivate ? 0 : 1, pageNumber) ||
      hasUsers(descriptor, pageNumber + 1, PAGE_NUMBER_END),
    leave: () => unlockRange(descriptor, [byteOf(pageNumber) + id, 1]),
  };
}

/** Returns whether a thread uses a page with a number in [from, end). The descriptor itself must not. */
export function hasUsers(descriptor: number, from = 0, end = PAGE_NUMBER_END): boolean {
  if (end <= from || !hasByteRanges(descriptor)) return false;
  return isRangeLocked(descriptor, [byteOf(from), byteOf(end) - byteOf(from)]);
}

function byteOf(pageNumber: number): number {
  return PAGES_AT + pageNumber * PAGE_ID_END;
}
