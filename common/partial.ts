/** The option `partial`, without which a call fails if it cannot do its whole job. */
import { invalid } from './arguments.ts';

/** Completes the remedy of an error that the option prevents. */
export const PARTIAL_HINT = 'or accept that with `partial: true`, which is --partial in a command';

export function checkPartial(partial: unknown = false): boolean {
  if (typeof partial !== 'boolean') throw invalid('partial', partial, 'a boolean');
  return partial;
}
