/**
 * Aligns text in tables:
 *
 *     name                 value       limit   ratio   parameters
 *     mailbox           2.31 M/s    9.80 M/s    24 %   batch=16
 *     round trip p99     1.70 µs
 */

/**
 * Formats a table. Numeric columns are right-aligned, and other columns left-aligned. Lines have no
 * trailing spaces.
 */
export function textTable(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const isNumeric = heads.map((_head, column) => {
    const filled = rows.map((row) => row[column] ?? '').filter((cell) => cell !== '');
    return filled.length > 0 && filled.every((cell) => /^-?\d/.test(cell) || cell === '-');
  });
  const lines = [heads, ...rows];
  const widths = heads.map((_head, column) =>
    Math.max(...lines.map((line) => (line[column] ?? '').length)),
  );
  return lines
    .map((line) =>
      widths
        .map((width, column) => {
          const cell = line[column] ?? '';
          return isNumeric[column] ? cell.padStart(width) : cell.padEnd(width);
        })
        .join('   ')
        .trimEnd(),
    )
    .join('\n');
}
