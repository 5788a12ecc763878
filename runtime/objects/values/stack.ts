/** A stack that retains its capacity when it is emptied. A plain array would release its memory each time. */
export class Stack<T> {
  /** The items. Slots at or above `length` are undefined. */
  readonly items: (T | undefined)[] = [];
  length = 0;

  push(item: T): void {
    this.items[this.length++] = item;
  }

  /** Truncates the stack to `length` items. */
  truncate(length: number): void {
    while (this.length > length) this.items[--this.length] = undefined;
    // Release the capacity that an unusually large value needed.
    if (length === 0 && this.items.length > RETAINED_MAX) this.items.length = 0;
  }
}

const RETAINED_MAX = 1024;
