/** Reads all that a process would read of a store, plays its objects, and looks at every element. */

import { classOfObject, isKnownClass } from '../../tango-objects/export/classes.ts';
import { isLocks } from '../../tango-objects/watching/object-info.ts';
import { count } from '../text/counted-words.ts';
import { withStored } from './stored-log.ts';

/** What was found, as text. Rejects with ERR_CORRUPT, which names the place; otherwise as withStored. */
export function verifyStore(directory: string): Promise<string> {
  return withStored(directory, async (at, _tango, store) => {
    let elements = 0;
    let unplayed = 0;
    const objects = at.named().filter((object) => !isLocks(object));
    for (const object of objects) {
      const lines = classOfObject(object);
      if (isKnownClass(object.type)) {
        for await (const _fields of await lines.read(at, object)) elements++;
      } else {
        await lines.look(at, object);
        unplayed++;
      }
    }
    const { end, cutBytes } = store.contents;
    const positions = count(end.mark - end.trimMark, 'position');
    const found = [
      `ok: ${positions}, ${count(objects.length, 'object')}, ${count(elements, 'element')}`,
    ];
    if (unplayed > 0) {
      const own = count(unplayed, 'object');
      found.push(`${own} of the application's own classes: read, but not played`);
    }
    if (cutBytes > 0) {
      const where = `offset=${store.placeOf(end) ?? 0}, ${count(cutBytes, 'byte')}`;
      found.push(`the last change is not whole, and left out: ${where}`);
      found.push('that is usual after a crash; after close(), the end of the file is damaged');
    }
    return found.join('\n');
  });
}
