/** The lock pages and the system's locks of the simulated machine. It checks that there is one writer. */
import { assert } from '../../../../../shared-memory/assert.ts';
import { LOCK_PAGE_BYTES, LockPage } from '../../../../../shared-memory/lock-page.ts';
import { replace } from '../../../../simulation/simulated-memory.ts';
import type { StoreFile } from '../../../format/store-file.ts';
import type { PageUsers } from '../../../locks/page-users.ts';
import { PageLock } from '../../page-lock.ts';
import type { WriteAccess } from '../../store-access.ts';

/** The methods of a page that are points, both before and after the call. */
const PAGE_POINTS = ['tryReserve', 'tryBeginWrite', 'endWrite', 'setExemption'];

/** What the locks need from a MachineThread, and from the SimulatedMachine. */
interface Thread {
  readonly isDead: boolean;
  readonly isOnStack: boolean;
}

interface Machine {
  nowMs: number;
  readonly recorder: { mark(name: string): void };
  point(thread: Thread, name: string): void;
}

interface User {
  readonly thread: Thread;
  readonly pageNumber: number;
  readonly id: number;
}

export class SimulatedLocks {
  /** Called when a joining process learns that it has to recover the store. */
  onNoWriters: () => void = () => {};
  readonly #machine: Machine;
  readonly #pages = new Map<number, ArrayBuffer>();
  readonly #users: User[] = [];
  readonly #recorded: Thread[] = [];
  #systemHolder: Thread | undefined;
  #writer: Thread | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Adds a thread to the users of the page with this number, or of a private page if the number is 0. */
  accessOf(thread: Thread, store: StoreFile, pageNumber: number): WriteAccess {
    const machine = this.#machine;
    const page = this.#pageFor(thread, pageNumber);
    const parts = {
      page,
      users: this.#addUser({ thread, pageNumber, id: page.nextId() }),
      systemLock: this.#systemLockOf(thread),
      store,
      now: () => machine.nowMs,
      nap: (ms: number) => void (machine.nowMs += ms),
    };
    return {
      newLock: () => this.#checked(thread, new PageLock(parts), page),
      addWriter: () => void this.#recorded.push(thread),
      mayHaveWriters: () => {
        const hasWriters = this.#recorded.some(({ isDead }) => !isDead);
        if (!hasWriters) this.onNoWriters();
        return hasWriters;
      },
    };
  }

  #pageFor(thread: Thread, pageNumber: number): LockPage {
    const machine = this.#machine;
    const buffer = this.#pages.get(pageNumber) ?? new ArrayBuffer(LOCK_PAGE_BYTES);
    const page = new LockPage(buffer);
    if (pageNumber !== 0) this.#pages.set(pageNumber, buffer);
    page.identify(pageNumber, 0);
    for (const name of PAGE_POINTS) {
      replace(page, name, (method) => (...values) => {
        machine.point(thread, name);
        const result = method(...values);
        machine.point(thread, name);
        return result;
      });
    }
    return page;
  }

  #addUser(own: User): PageUsers {
    this.#users.push(own);
    const hasUser = (matches: (user: User) => boolean): boolean => {
      const isFound = this.#users.some((one) => one !== own && !one.thread.isDead && matches(one));
      // A thread that is being created is not running yet.
      if (own.thread.isOnStack)
        this.#machine.point(own.thread, 'the return of a test of the users');
      return isFound;
    };
    return {
      id: own.id,
      isAlive: (id) => {
        const isAlive = hasUser((user) => user.pageNumber === own.pageNumber && user.id === id);
        if (!isAlive) this.#machine.recorder.mark('lock taken from a dead writer');
        return isAlive;
      },
      isPageUsed: (pageNumber) => {
        const isUsed = hasUser((user) => user.pageNumber === pageNumber);
        if (isUsed) this.#machine.recorder.mark('waited for the exemption of another page');
        return isUsed;
      },
      hasOtherPage: (countsPrivate) =>
        hasUser(({ pageNumber }) =>
          pageNumber === 0 ? countsPrivate : pageNumber !== own.pageNumber,
        ),
      leave: () => {},
    };
  }

  /** The system releases the lock of a dead thread. */
  #systemLockOf(thread: Thread) {
    return {
      tryLock: (): boolean => {
        this.#machine.point(thread, 'lock');
        if (this.#systemHolder?.isDead === false) return false;
        this.#systemHolder = thread;
        return true;
      },
      unlock: (): void => {
        if (this.#systemHolder === thread) this.#systemHolder = undefined;
      },
    };
  }

  #checked(thread: Thread, lock: PageLock, page: LockPage): PageLock {
    const endWriting = (): void => {
      if (this.#writer === thread) this.#writer = undefined;
    };
    replace(lock, 'tryLock', (tryLock) => () => {
      if (!tryLock()) return false;
      assert(this.#writer?.isDead !== false, 'one thread has the write lock at a time');
      if (this.#systemHolder !== thread) this.#machine.recorder.mark('locked under an exemption');
      this.#writer = thread;
      return true;
    });
    replace(lock, 'unlock', (unlock) => () => {
      endWriting();
      return unlock();
    });
    // A thread that ends its exemption writes nothing afterwards.
    replace(page, 'setExemption', (setExemption) => (exemption) => {
      if (this.#systemHolder !== thread) endWriting();
      return setExemption(exemption);
    });
    return lock;
  }
}
