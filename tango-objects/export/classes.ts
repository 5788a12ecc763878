/** Every class that comes with tangolog and keeps something, by the name that the log has for it. */
import { nearestWord, show } from '../../common/arguments.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import { TangoJobs } from '../jobs/tango-jobs.ts';
import { TangoLedgers } from '../ledgers/tango-ledgers.ts';
import { TangoNamespace } from '../namespace/tango-namespace.ts';
import { type ClassLines, type Fields, LineError } from './class-lines.ts';
import { elementClasses } from './element-lines.ts';
import { jobLines } from './job-lines.ts';
import { ledgerLines } from './ledger-lines.ts';
import { namespaceLines } from './namespace-lines.ts';
import { unknownClass } from './unknown-class.ts';

const CLASSES: Readonly<Record<string, ClassLines>> = {
  ...elementClasses,
  [TangoJobs.typeName]: jobLines,
  [TangoLedgers.typeName]: ledgerLines,
  [TangoNamespace.typeName]: namespaceLines,
};

export function isKnownClass(name: string): boolean {
  return Object.hasOwn(CLASSES, name);
}

/** Of an object in a store. */
export function classOfObject({ type }: NamedObject): ClassLines {
  return isKnownClass(type) ? CLASSES[type] : unknownClass(type);
}

/** Of an object that begins with this line. Throws LineError for a class that does not exist. */
export function classOfLine(name: string, fields: Fields): ClassLines {
  if (isKnownClass(name)) return CLASSES[name];
  if ('state' in fields) return unknownClass(name);
  const near = nearestWord(name, Object.keys(CLASSES));
  const hint = near === undefined ? '' : `: did you mean ${near}?`;
  throw new LineError(`there is no class ${show(name)}${hint}`);
}
