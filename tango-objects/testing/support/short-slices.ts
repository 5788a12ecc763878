/** Ends time slices early, so that long work yields to the event loop however fast the machine is. */
import { SLICE_MS } from '../../../runtime/log/tick-slices.ts';
import { TimeSlice } from '../../../runtime/log/time-slices.ts';

/** Only this many slices of each procedure are short, because each costs SLICE_MS. */
const SHORT_SLICES_MAX = 10;

/**
 * Ends the first slices of each procedure of this thread after `checks` calls of isOver(), until the result
 * is disposed.
 */
export function shortSlices(checks: number): Disposable {
  const { isOver } = TimeSlice.prototype;
  const counts = new WeakMap<TimeSlice, number>();
  TimeSlice.prototype.isOver = function (steps) {
    const count = (counts.get(this) ?? 0) + 1;
    counts.set(this, count);
    if (count % checks !== 0 || count > checks * SHORT_SLICES_MAX) return isOver.call(this, steps);
    // Use up the time of a slice. Otherwise the idle loop could resume the procedure in the same tick.
    for (const endMs = performance.now() + SLICE_MS; performance.now() < endMs;);
    return true;
  };
  return {
    [Symbol.dispose]: () => {
      TimeSlice.prototype.isOver = isOver;
    },
  };
}
