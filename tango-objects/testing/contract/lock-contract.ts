/**
 * The lock's contract for a client that acquires it and releases it immediately. Tokens, queueing and the
 * death of a holder are tested in tango-lock.test.ts and places.test.ts.
 */
import * as fc from 'fast-check';
import { TangoLock } from '../../lock/tango-lock.ts';
import { call, type ObjectContract } from './object-contract.ts';

class LockModel {
  readonly waiting = 0;
  readonly holder = undefined;

  take(): boolean {
    return true;
  }

  share(permits: number, wanted: number): number[] {
    return [Math.min(permits, wanted), Math.min(permits, wanted)];
  }
}

const few = fc.integer({ min: 1, max: 4 });

export const lockContract: ObjectContract<TangoLock, LockModel> = {
  name: 'lock',
  type: TangoLock,
  model: LockModel,
  observe: ({ waiting, holder }) => [waiting, holder],
  calls: fc.oneof(call('take'), call('share', few, few), call('waiting'), call('holder')),
  composed: (lock) => ({
    take: () => {
      const hold = lock.tryAcquireSync();
      hold?.releaseSync();
      return hold !== undefined;
    },
    /**
     * Returns the number of requests that get a permit and the number of distinct tokens among the holders.
     */
    share: (permits: number, wanted: number) => {
      const shared = lock.usedAs({ permits, durability: undefined });
      const holds = Array.from({ length: wanted }).flatMap(() => shared.tryAcquireSync() ?? []);
      const tokens = new Set(lock.holders.map(({ token }) => token));
      for (const hold of holds) hold.releaseSync();
      return [holds.length, tokens.size];
    },
  }),
  conflicts: [
    {
      given: [['take']],
      meanwhile: [['take']],
      inBody: [
        [['take'], 'x'],
        [['share', 2, 3], 'x'],
        [['holder'], 'x'],
        [['waiting'], 'x'],
      ],
    },
  ],
};
