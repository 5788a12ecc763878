/** Like the package's attach(), but without the built-in objects. */
import { type AttachOptions, attachAs } from '../open.ts';
import { Tango } from '../tango.ts';
import type { TangoHandle } from '../tango-handle.ts';

export function attach(handle: TangoHandle, options?: AttachOptions): Promise<Tango> {
  return attachAs(Tango, handle, options);
}
