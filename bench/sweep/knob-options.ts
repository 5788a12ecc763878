/**
 * Turns the knobs of a workload into command-line options. Each option accepts a list, and every value is
 * validated before anything runs:
 *
 *   --clients 1,2,4   --entry-bytes 64,4KiB   --link direct,mailbox
 */
import { type Command, Option } from 'commander';
import {
  bytesOption,
  flagOf,
  integerOption,
  numberOption,
  showBytes,
  UsageError,
  wordOption,
} from '../../common/text/option-values.ts';
import type { KnobDefinition } from '../workloads/workloads.ts';
import type { KnobValue } from './trial.ts';

/** The distinct values of each knob in the order given, by knob name. */
export type KnobLists = Readonly<Record<string, readonly KnobValue[]>>;

export function addKnobs(command: Command, knobs: readonly KnobDefinition[]): void {
  for (const knob of knobs) {
    const option = new Option(
      `${flagOf(knob.name)} <list>`,
      `${knob.description} [${rangeOf(knob)}]`,
    );
    option
      .argParser((text) => parseKnob(knob, text))
      .default([knob.defaultValue], show(knob, knob.defaultValue));
    command.addOption(option);
  }
}

/** Parses a list of values. Throws a UsageError that states the allowed values. */
export function parseKnob(knob: KnobDefinition, text: string): readonly KnobValue[] {
  const flag = flagOf(knob.name);
  const parse = parserOf(knob, flag);
  const values = text.split(',').map((part) => {
    if (part.trim() === '') {
      throw new UsageError(`${flag} must be a value or a comma-separated list: ${flag}=${text}`);
    }
    return parse(part.trim());
  });
  return [...new Set(values)];
}

function parserOf(knob: KnobDefinition, flag: string): (text: string) => KnobValue {
  const { values, isBytes, isFraction } = knob;
  if (!('min' in values)) return wordOption(flag, values);
  if (isBytes) return bytesOption(flag, values);
  return isFraction ? numberOption(flag, values) : integerOption(flag, values);
}

function rangeOf(knob: KnobDefinition): string {
  const { values } = knob;
  if (!('min' in values)) return values.join(' or ');
  return `from ${show(knob, values.min)} to ${show(knob, values.max)}`;
}

function show({ isBytes }: KnobDefinition, value: KnobValue): string {
  return isBytes && typeof value === 'number' ? showBytes(value) : String(value);
}
