/**
 * The dashboard page that lists the entries of a map: `entries?map=NAME&find=TEXT&from=N`. It shows the keys
 * that contain TEXT, and skips the first N of them.
 */

import { invalid } from '../../common/arguments.ts';
import { grouped } from '../../common/text/numbers.ts';
import { type Html, html } from '../../runtime/dashboard/html.ts';
import { yieldToEventLoop } from '../../runtime/log/abort.ts';
import { isSliceOver } from '../../runtime/log/tick-slices.ts';
import { Copies, type ListedObject } from '../../runtime/objects/history/copies.ts';
import type { HistoryContext } from '../../runtime/objects/history/history.ts';
import { ReplicatedMap } from '../map/replicated-map.ts';
import { formatText, formatTime, formatValue } from './format-text.ts';
import { openView } from './object-info.ts';
import { MAP_TYPE_NAMES } from './object-survey.ts';

/** The number of entries per page (docs/operations/dashboard.md). */
const ENTRIES_MAX = 50;

type AnyMap = ReplicatedMap<unknown, unknown>;

export function entriesLink(query: Readonly<Record<string, string>>): string {
  return `entries?${new URLSearchParams(query)}`;
}

/** Renders the page. Rejects with ERR_INVALID_ARGUMENT if the query is invalid or names no map. */
export async function entriesPage(context: HistoryContext, query: URLSearchParams): Promise<Html> {
  const [name, find, start] = ['map', 'find', 'from'].map((one) => query.get(one) ?? '');
  if (!/^\d{0,15}$/.test(start)) throw invalid('from', start, 'a non-negative integer');
  const from = Number(start);
  const map = await mapOf(context, name);
  const found = await findKeys(map, find, from);
  const rows = found.slice(0, ENTRIES_MAX).map((key) => {
    const deadline = map.expiresAt(key);
    const until = deadline === undefined ? '' : html` <small>until ${formatTime(deadline)}</small>`;
    return html`<tr><td><code>${formatValue(key)}</code></td>
<td><code>${formatValue(map.get(key))}</code>${until}</td></tr>`;
  });
  const link = (text: string, at: number): Html =>
    html`<a href="${entriesLink({ map: name, find, from: `${at}` })}">${text}</a>`;
  const shown =
    rows.length === 0 ? 'none' : `${grouped(from + 1)} to ${grouped(from + rows.length)}`;
  return html`<h2><bdi>${formatText(name)}</bdi></h2>
<form action="entries"><input type="hidden" name="map" value="${name}">
<input type="search" name="find" value="${find}" placeholder="part of a key" aria-label="part of a key">
<button>Find</button></form>
<table class="entries"><thead><tr><th>key</th><th>value</th></tr></thead><tbody>${rows}</tbody></table>
<p class="ends note"><span>${from > 0 ? link('previous', Math.max(0, from - ENTRIES_MAX)) : ''}</span>
<small>${shown} ${find === '' ? 'of' : 'found among'} ${grouped(map.size)}</small>
<span>${found.length > ENTRIES_MAX ? link('next', from + ENTRIES_MAX) : ''}</span></p>`;
}

/**
 * Returns this thread's view of the map, which has the right codec, or a copy if the map is not open here.
 */
async function mapOf(context: HistoryContext, name: string): Promise<AnyMap> {
  const copies = new Copies(context, { typeOf: ({ id }) => context.hosted.typeOf(id) });
  const isWanted = (one: ListedObject): boolean =>
    one.name === name &&
    MAP_TYPE_NAMES.includes(one.type) &&
    openView(context, one.id) === undefined;
  await copies.follow((all) => all.filter(isWanted));
  const entry = context.directory.entries.get(name);
  const view = entry && (openView(context, entry.id) ?? copies.view(entry.id)?.object);
  if (view instanceof ReplicatedMap) return view;
  throw invalid('map', name, 'the name of a map');
}

/**
 * Returns one page of matching keys, starting at match number `from`, plus one key if there is a next page.
 */
async function findKeys(map: AnyMap, find: string, from: number): Promise<unknown[]> {
  const found: unknown[] = [];
  let passed = 0;
  for (const key of map.keys()) {
    if (isSliceOver()) await yieldToEventLoop();
    if (find !== '' && !(typeof key === 'string' ? key : formatValue(key)).includes(find)) continue;
    if (passed++ >= from && found.push(key) > ENTRIES_MAX) break;
  }
  return found;
}
