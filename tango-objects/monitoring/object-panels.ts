/**
 * Renders the dashboard panels for objects, locks and jobs. They include keys, values, errors and
 * the names of locks only if `showsData` is true.
 */
import type { LogMemory } from '../../actors/log-memory.ts';
import { grouped, humanise } from '../../common/text/numbers.ts';
import { formatAge } from '../../runtime/dashboard/format.ts';
import { type Html, html } from '../../runtime/dashboard/html.ts';
import type { ObjectPanels } from '../../runtime/dashboard/panels.ts';
import type { LogClient } from '../../runtime/log/log-client.ts';
import { dataBytesMax } from '../../runtime/objects/compaction/space-budget.ts';
import { isSameProcess, processOf } from '../../shared-memory/process-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import { entriesLink } from './entries-page.ts';
import { formatText, formatTime, formatValue } from './format-text.ts';
import { type JobSample, type JobsRow, MAP_TYPE_NAMES, type Survey } from './object-survey.ts';

/** The most holders that are listed for one lock. */
const HOLDERS_MAX = 8;
/** A job that has been due for longer than this is highlighted. */
const LATE_MS = 1000;

export function objectPanels(survey: Survey, client: LogClient, showsData: boolean): ObjectPanels {
  return {
    objects: objectsPanel(survey, client, showsData).text,
    locks: locksPanel(survey, client.memory, showsData).text,
    jobs: jobsPanel(survey, showsData).text,
  };
}

/** Returns panels that contain only the message `why`. */
export function emptyPanels(why: string): ObjectPanels {
  const { text } = note(why);
  return { objects: text, locks: text, jobs: text };
}

function objectsPanel({ objects, used }: Survey, client: LogClient, showsData: boolean): Html {
  if (objects.rows.length === 0) return note('There are no objects yet.');
  const rows = objects.rows.map(({ name, type, elements, bytes, changes }) => {
    const title =
      showsData && MAP_TYPE_NAMES.includes(type)
        ? html`<a href="${entriesLink({ map: name })}">${formatText(name)}</a>`
        : formatText(name);
    return html`<tr><td><bdi>${title}</bdi> <small>${formatText(type)}</small></td>
<td>${elements === undefined ? '–' : grouped(elements)}</td>
<td>${bytes === 0 ? '–' : humanise(bytes, 'bytes')}</td>
<td>${changes === 0 ? '' : humanise(changes)}</td></tr>`;
  });
  const notes = [
    `The objects use ${humanise(used, 'bytes')} in total.`,
    `${limitSource(client)} allows up to ${humanise(dataBytesMax(client), 'bytes')}.`,
    objects.hasMore ? 'Only the busiest and largest objects are shown.' : '',
    showsData
      ? ''
      : 'To see map entries, jobs and the names of locks, open the dataUrl that tango.dashboard() returns.',
  ];
  return html`<table class="named"><thead><tr><th>object</th><th>elements</th><th>bytes</th>
<th>changes/s</th></tr></thead><tbody>${rows}</tbody></table>${note(notes.join(' '))}`;
}

/** Names what limits the total size of the objects. */
function limitSource({ memory, space }: LogClient): string {
  if (memory.sizes.hasWindow && space.capacity() < space.limit) return 'Free disk space';
  return Number.isFinite(memory.usage.limit()) ? "The log's size limit" : 'A log in memory';
}

function locksPanel({ locks }: Survey, memory: LogMemory, showsData: boolean): Html {
  if (locks.rows.length === 0) return note('No lock is held.');
  const rows = locks.rows.map(({ name, holders, waiting }) => {
    const listed = holders.slice(0, HOLDERS_MAX).map(({ writer, token }) => {
      return html`<div>${threadOf(memory, writer)} <small>token ${token}</small></div>`;
    });
    const others = holders.length - listed.length;
    return html`<tr><td><bdi>${showsData ? formatText(name) : '(hidden)'}</bdi></td>
<td>${listed}${others === 0 ? '' : `and ${grouped(others)} more`}</td>
<td>${grouped(waiting)}</td></tr>`;
  });
  return html`<table class="named"><thead><tr><th>lock</th><th>held by</th><th>waiting</th></tr>
</thead><tbody>${rows}</tbody></table>${locks.hasMore ? note('More locks are held than are shown.') : ''}`;
}

/**
 * Names a lock's holder by its number in the threads panel, or by its process if that is a different
 * process.
 */
function threadOf({ threads, processes }: LogMemory, writer: number): string {
  if (processes !== undefined && !isSameProcess(writer, threads.lastIncarnation())) {
    return `process ${processOf(writer)}`;
  }
  for (let thread = 0; thread < threads.count; thread++) {
    const isAlive = threads.state(thread) === ThreadState.ALIVE;
    if (isAlive && threads.incarnation(thread) === writer) return `thread ${thread}`;
  }
  return 'an exited thread';
}

function jobsPanel({ jobs }: Survey, showsData: boolean): Html {
  if (jobs.rows.length === 0) return note('There are no jobs.');
  const rows = jobs.rows.map((row) => html`${countsRow(row)}${showsData ? jobRows(row) : ''}`);
  const more = jobs.hasMore ? note('More job queues exist than are shown.') : '';
  return html`<table class="named"><thead><tr><th>queue</th><th>waiting</th><th>running</th>
<th>failed</th></tr></thead><tbody>${rows}</tbody></table>${more}`;
}

function countsRow({ name, isPaused, waiting, running, failed, lateMs }: JobsRow): Html {
  const paused = isPaused ? html` <small class="busy">paused</small>` : '';
  const late =
    lateMs < LATE_MS
      ? ''
      : html` <small class="busy">oldest job was due ${formatAge(lateMs / 1000)}</small>`;
  return html`<tr><td><bdi>${formatText(name)}</bdi>${paused}${late}</td><td>${grouped(waiting)}</td>
<td>${grouped(running)}</td>
<td class="${failed > 0 ? 'failed' : ''}">${grouped(failed)}</td></tr>`;
}

function jobRows({ samples }: JobsRow): Html[] {
  return Object.entries(samples).flatMap(([state, jobs]) => jobs.map((job) => jobRow(state, job)));
}

function jobRow(state: string, job: JobSample): Html {
  const { key, group, data, attempt, dueAt, error, progress } = job;
  const within = group === undefined ? '' : html`, group <bdi>${formatText(group)}</bdi>`;
  const done = progress === undefined ? '' : html`, progress ${formatText(formatValue(progress))}`;
  const what = state === 'waiting' ? `due ${formatTime(dueAt)}` : state;
  const why = error === undefined ? '' : html`<div class="failed">${formatText(error)}</div>`;
  return html`<tr><td class="job" colspan="4"><bdi>${formatText(key)}</bdi>
<small>${what}${within}${attempt === 0 ? '' : `, attempt ${attempt}`}${done}</small>
<div><code>${formatText(formatValue(data))}</code></div>${why}</td></tr>`;
}

function note(text: string): Html {
  return html`<p class="note"><small>${text}</small></p>`;
}
