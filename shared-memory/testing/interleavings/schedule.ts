/**
 * Formats and parses schedules. In `A*3 B !A ~C`, thread A takes three steps, B takes one, A is killed, and
 * the wait of C times out.
 */
import { Act, type Choice } from './machine.ts';

export function formatSchedule(choices: readonly Choice[], names: readonly string[]): string {
  const parts: string[] = [];
  for (let i = 0; i < choices.length;) {
    const { thread, act } = choices[i];
    if (act !== Act.STEP) {
      parts.push(`${act === Act.KILL ? '!' : '~'}${names[thread]}`);
      i++;
      continue;
    }
    let end = i;
    while (choices[end]?.thread === thread && choices[end].act === Act.STEP) end++;
    parts.push(end - i === 1 ? names[thread] : `${names[thread]}*${end - i}`);
    i = end;
  }
  return parts.join(' ');
}

export function parseSchedule(text: string, names: readonly string[]): Choice[] {
  const choices: Choice[] = [];
  for (const part of text.split(' ').filter((word) => word !== '')) {
    const act = part[0] === '!' ? Act.KILL : part[0] === '~' ? Act.DEADLINE : Act.STEP;
    const [name, times] = (act === Act.STEP ? part : part.slice(1)).split('*');
    const thread = names.indexOf(name);
    if (thread < 0) throw new Error(`unknown thread: ${part}, threads=${names.join(', ')}`);
    for (let i = 0; i < Number(times ?? 1); i++) choices.push({ thread, act });
  }
  return choices;
}
