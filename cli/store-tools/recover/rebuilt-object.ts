/** One object that is rebuilt from a starting state and the surviving changes. */
import { UnknownFormatError } from '../../../common/unknown-format.ts';
import { detachedObject } from '../../../runtime/objects/base/detached-binding.ts';
import { EncodedState } from '../../../runtime/objects/base/object-state.ts';
import type { ObjectType } from '../../../runtime/objects/base/object-type.ts';
import type { ApplyContext, Player } from '../../../runtime/objects/base/player.ts';
import { recordingPlayer } from '../../../runtime/objects/history/history.ts';
import type { DirectoryEntry } from '../../../runtime/objects/hosting/directory.ts';
import { isDrop, type ObjectId } from '../../../runtime/objects/records/record.ts';
import { encodeKey } from '../../../runtime/objects/values/object-key.ts';
import { decodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { tableBytesMin } from '../../../runtime/options/open-options.ts';
import { BUILT_IN_CLASSES } from '../../../tango-objects/built-in-types.ts';
import { DELETE, SET, SET_IF_ABSENT, SET_UNTIL } from '../../../tango-objects/map/map-operation.ts';
import { UNKNOWN_TYPE } from './rebuild-directory.ts';
import type { StartingState } from './starting-states.ts';
import { type Doubts, unlessInvalid } from './state-remains.ts';
import type { Change } from './surviving-changes.ts';

/** The codes and lengths of the usual operations of a map. */
const MAP_LENGTHS = new Map([
  [SET, 3],
  [SET_IF_ABSENT, 3],
  [SET_UNTIL, 4],
  [DELETE, 2],
]);

interface Applying {
  apply(operation: unknown, at: ApplyContext): unknown;
}

export class RebuiltObject {
  readonly id: ObjectId;
  readonly covered: number;
  readonly player: Player;
  /** Whether the starting state has lost elements, or could not be used at all. */
  readonly isPartial: boolean;
  readonly storedIndexesLost: true | undefined;
  readonly doubts: Doubts;
  /** The positions of the changes that the object could not apply, because an earlier change is lost. */
  readonly rejected: number[] = [];
  readonly #failure: () => Error | undefined = () => undefined;

  /** An object of a custom class only records its changes, which the application applies later. */
  constructor(name: string, entry: DirectoryEntry, start: StartingState) {
    const { id, type, refers } = entry;
    this.id = id;
    this.covered = start.covered;
    this.isPartial = start.isPartial === true;
    this.storedIndexesLost = start.storedIndexesLost;
    this.doubts = start.doubts ?? {};
    const builtIn = BUILT_IN_CLASSES.find(({ typeName }) => typeName === type);
    if (builtIn === undefined) {
      this.player = recordingPlayer(refers);
      if (start.state !== undefined) this.player.restore(start.state);
      return;
    }
    let player = this.#tolerantView(builtIn, name);
    if (start.state !== undefined) player.restore(start.state);
    // The remains of a state may be inconsistent, such as a node without its parent.
    if (start.doubts !== undefined && player.failure()) {
      player = this.#tolerantView(builtIn, name);
      this.isPartial = true;
    }
    this.player = player;
    this.#failure = () => player.failure();
  }

  apply({ update, at }: Change): void {
    if (at.position >= this.covered && !isDrop(update)) this.player.apply(update, at);
  }

  /** Throws ERR_UNSUPPORTED if the object has an operation or a state of a later version. */
  encoded(): EncodedState {
    const failure = this.#failure();
    if (failure !== undefined) throw failure;
    const state = new EncodedState();
    const pieces = this.player.freeze?.(tableBytesMin()).pieces ?? [this.player.state()];
    for (const piece of pieces) state.add(piece);
    return state;
  }

  /** Returns a view that skips a change for which apply() throws, instead of failing. */
  #tolerantView(type: ObjectType<unknown>, name: string) {
    const { object, player } = detachedObject(type as ObjectType<Applying>, this.id, name);
    const apply = object.apply.bind(object);
    object.apply = (operation, at) => {
      try {
        return apply(operation, at);
      } catch (error) {
        if (error instanceof UnknownFormatError) throw error;
        return void this.rejected.push(at.position);
      }
    };
    return player;
  }
}

/** Returns 'map' if every change of an object is an operation that only a map has. */
export function guessType(changes: readonly Change[]): string {
  const isOfMap = ({ update: { keys, bytes, start, end } }: Change): boolean => {
    const operation = decodeValue(bytes, start, end);
    if (!Array.isArray(operation) || keys.length !== 1) return false;
    const [code, key] = operation;
    return MAP_LENGTHS.get(code) === operation.length && keys[0] === encodeKey(key);
  };
  return changes.every((change) => unlessInvalid(() => isOfMap(change))) ? 'map' : UNKNOWN_TYPE;
}
