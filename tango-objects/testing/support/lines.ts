import type { ApplyContext } from '../../../runtime/objects/base/player.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';

/** An application-defined list of lines, each with its position. The line 'fail' makes `apply()` throw. */
export class Lines extends TangoObject<string> {
  #lines: string[] = [];

  get lines(): readonly string[] {
    return this.query(() => this.#lines);
  }

  add(line: string): Promise<number> {
    return this.update(line);
  }

  protected apply(line: string, { position }: ApplyContext): number {
    if (line === 'fail') throw new Error('apply has failed');
    return this.#lines.push(`${position}:${line}`);
  }

  /** Uses the public read, possibly while this thread has changes in flight. */
  protected checkpoint(): unknown {
    return this.lines;
  }

  protected restore(state: unknown): void {
    this.#lines = state as string[];
  }
}
