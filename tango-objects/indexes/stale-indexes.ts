/** The stored indexes of one opened map that another function has computed. It outlives their rebuilds. */
export class StaleIndexes {
  readonly #objectName: () => string;
  /** Read-only outside this class. */
  readonly names = new Set<string>();

  constructor(objectName: () => string) {
    this.#objectName = objectName;
  }

  /** Adds an index, and warns once. */
  report(index: string): void {
    if (this.names.has(index)) return;
    this.names.add(index);
    const problem = 'a stored index is rebuilt, because its function now returns other values';
    const names = `object=${this.#objectName()}, index=${index}`;
    const text = `${problem}: ${names}; change the version whenever the function changes`;
    process.emitWarning(text, { type: 'TangoWarning', code: 'TANGO_INDEX_CHANGED' });
  }
}
