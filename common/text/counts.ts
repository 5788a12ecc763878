/** Formats counts for messages: `1 object`, `1,204 objects`. */

export function grouped(value: number): string {
  return value.toLocaleString('en-US');
}

export function count(number: number, singular: string, plural = `${singular}s`): string {
  return `${grouped(number)} ${number === 1 ? singular : plural}`;
}
