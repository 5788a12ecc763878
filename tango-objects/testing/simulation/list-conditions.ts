/** Makes appends to a ListView conditional, for the production `ConditionalChanges`. */
import type { ObjectPlayer } from '../../../runtime/objects/base/object-binding.ts';
import type { Condition } from '../../../runtime/objects/changes/conditional-changes.ts';
import type { Update } from '../../../runtime/objects/records/record.ts';
import { encodeKey } from '../../../runtime/objects/values/object-key.ts';
import type { ListView } from './list-view.ts';

interface Test {
  readonly key: string;
  holds(): boolean;
}

/** Undo scopes belong to a player, so each view has only one. */
const players = new WeakMap<ListView, ObjectPlayer>();

/** Returns a condition that depends on the list `key`. */
export function conditionOn(view: ListView, key: string, holds: Test['holds']): Condition {
  return { player: players.getOrInsertComputed(view, playerOf), operation: { key, holds } };
}

function playerOf(view: ListView): ObjectPlayer {
  const failed = new Set<Update>();
  return {
    id: view.id,
    begin: () => view.begin(),
    // A change whose condition has failed is made only for its result.
    make: (update: Update) => (failed.delete(update) ? undefined : view.make(update)),
    failure: () => undefined,
    conditionKeys: (_: Update, { key }: Test) => [encodeKey(key)],
    hasEffect: (update: Update, { holds }: Test) => holds() || !failed.add(update),
  } as unknown as ObjectPlayer;
}
