/** Outside a transaction, every public change of a counter asks for its result, to detect an overflow. */
import type { TangoCounter } from '../../counter/tango-counter.ts';

interface BlindWrites {
  write(n: number): Promise<void>;
  writeSync(n: number): void;
}

/** Returns the methods that add to a counter without a result, as `map.set()` changes a map. */
export function blind(counter: TangoCounter): BlindWrites {
  return counter as unknown as BlindWrites;
}
