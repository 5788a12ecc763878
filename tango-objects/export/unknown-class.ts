/**
 * The export format for an application's own classes: the object's state as a checkpoint stores it, split
 * into base64 pieces. Without the class, changes cannot be applied, so the state may consist of an earlier
 * state and a list of changes (HISTORY in runtime/objects/base/object-state.ts). The changes are applied when
 * the application opens the imported object.
 */

import { show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import {
  RecordedHistory,
  restoreState,
  startingTableOf,
} from '../../runtime/objects/base/object-state.ts';
import type { ObjectType } from '../../runtime/objects/base/object-type.ts';
import { ReplicatedObject } from '../../runtime/objects/base/replicated-object.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import type { Tango } from '../../runtime/tango.ts';
import { EntryTable } from '../tables/entry-table.ts';
import {
  type ClassLines,
  checkFields,
  type Fields,
  LineError,
  type ObjectImporter,
} from './class-lines.ts';

/** A multiple of 3, so that the concatenated base64 pieces are also the base64 of the whole state. */
const PIECE_BYTES = 48 * 1024;

/** A stand-in for an object whose class is unknown. It only stores the encoded state. */
abstract class OpaqueObject extends ReplicatedObject {
  /** Starts as the state of an empty object, because a checkpoint may run before the import is complete. */
  #state = new RecordedHistory().state();

  constructor(binding: ObjectBinding) {
    const state = (): Uint8Array => this.#state;
    const bind: ObjectBinding['bind'] = (player) => {
      binding.bind({ ...player, state, freeze: () => ({ pieces: [state()] }) });
    };
    super({ ...binding, bind });
  }

  /** Replaces the state without a log entry, so only the next checkpoint stores it. */
  replaceState(state: Uint8Array): void {
    this.#state = state;
  }

  protected apply(): void {}

  protected checkpoint(): undefined {}

  protected restore(): void {}
}

/** Returns the line format for objects of a class that only the application knows. */
export function unknownClass(typeName: string): ClassLines {
  return {
    async inspect(snapshot, { name }) {
      const state = await snapshot.recorded(name);
      const table = startingTableOf(state);
      return { count: undefined, bytes: state.length, table: table && new EntryTable(table) };
    },
    async read(source, object) {
      checkExportable(object);
      return piecesOf(await source.recorded(object.name));
    },
    beginImport: (tango, name) => beginOpaqueImport(tango, typeName, name),
  };
}

/**
 * Throws ERR_UNSUPPORTED if the object's state refers to log positions, which are meaningless in another
 * log.
 */
export function checkExportable({ name, refers }: NamedObject): void {
  if (!refers) return;
  const text = 'the object refers to log positions, so it cannot be exported to another log';
  throw new TangoError('ERR_UNSUPPORTED', `${text}: object=${show(name)}`, { object: name });
}

function* piecesOf(state: Uint8Array): Iterable<Fields> {
  for (let from = 0; from < state.length; from += PIECE_BYTES) {
    const piece = state.subarray(from, from + PIECE_BYTES);
    yield { state: Buffer.from(piece).toString('base64') };
  }
}

async function beginOpaqueImport(
  tango: Tango,
  typeName: string,
  name: string,
): Promise<ObjectImporter> {
  const Type = class extends OpaqueObject {
    static readonly typeName = typeName;
  } as ObjectType<OpaqueObject>;
  const object = await tango.object(Type, name);
  const pieces: Buffer[] = [];
  return {
    importLine(fields) {
      checkFields(fields, ['state']);
      const piece = Buffer.from(String(fields.state), 'base64');
      if (piece.toString('base64') !== fields.state) throw new LineError('"state" must be base64');
      pieces.push(piece);
    },
    end() {
      const state = Buffer.concat(pieces);
      // Decode the state only to validate it. This throws if the bytes are truncated or malformed, but
      // there is no checksum that would detect every kind of damage.
      restoreState(state, {
        reset: () => {},
        restoring: () => ({ take: () => {}, end: () => {} }),
        restoreTable: () => {},
        apply: () => {},
      });
      object.replaceState(state);
    },
  };
}
