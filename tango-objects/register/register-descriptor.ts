/** The descriptor of TangoRegister. An export has one line with the value, unless the value is undefined. */
import { defineType } from '../base/type-descriptor.ts';
import { importOnce } from '../export/element-lines.ts';
import { TangoRegister } from './tango-register.ts';

export const registerDescriptor = defineType<TangoRegister>({
  type: TangoRegister,
  countElements: undefined,
  lines: {
    timeFields: [],
    *lines(register) {
      const value = register.get();
      if (value !== undefined) yield { value };
    },
    createImporter: (register) => importOnce((value) => register.set(value)),
  },
});
