/** The pages: they need nothing from elsewhere, and are allowed nothing. */
import { createHash } from 'node:crypto';
import { Html, html } from './html.ts';
import { STYLE } from './page-style.ts';
import type { ObjectPanels, PanelId } from './panels.ts';

/** Disconnects while the page is hidden. A thread that blocks keeps its connection: only silence tells. */
const SCRIPT = `
const waitMs = 3000;
let events;
let waiting;
function tell(why) {
  document.getElementById('away').textContent = why;
  document.body.classList.toggle('away', why !== '');
}
function listen() {
  clearTimeout(waiting);
  waiting = setTimeout(tell, waitMs, 'no answer: the thread that serves this page is busy');
}
function look() {
  events?.close();
  clearTimeout(waiting);
  if (document.hidden) return;
  events = new EventSource('events');
  listen();
  events.onerror = () => {
    clearTimeout(waiting);
    if (events.readyState !== 2) return tell('no answer: the dashboard has ended');
    // A browser does not connect again by itself after a refusal.
    tell('no figures: too many look already');
    waiting = setTimeout(look, waitMs);
  };
  events.onmessage = ({ data }) => {
    tell('');
    listen();
    for (const [id, html] of Object.entries(JSON.parse(data))) {
      const panel = document.getElementById(id);
      if (panel.shown !== html) panel.innerHTML = panel.shown = html;
    }
  };
}
document.addEventListener('visibilitychange', look);
look();
`;

const hashOf = (text: string) => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;

export const PAGE_POLICY = [
  "default-src 'none'",
  `script-src ${hashOf(SCRIPT)}`,
  `style-src ${hashOf(STYLE)}`,
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'self'",
  "frame-ancestors 'none'",
].join('; ');

type Panels = Readonly<Record<PanelId, string>> & Partial<ObjectPanels>;

const TITLES: readonly (readonly [id: keyof Panels, title: string, isWide: boolean])[] = [
  ['rates', 'By second', true],
  ['objects', 'Objects', true],
  ['jobs', 'Jobs', false],
  ['locks', 'Locks', false],
  ['tape', 'The log', true],
  ['chains', 'Chains', false],
  ['threads', 'Threads', false],
  ['changes', 'What has changed', true],
];

/** With the panels as they are now, so that there is something to see at once. */
export function page(panels: Panels): string {
  const sections = TITLES.flatMap(([id, title, isWide]) => {
    const panel = panels[id];
    if (panel === undefined) return [];
    return html`<section class="${isWide ? 'wide' : ''}"><h2>${title}</h2>
<div id="${id}">${new Html(panel)}</div></section>`;
  });
  return documentOf(html`<header><h1>tangolog</h1><span id="state">${new Html(panels.state)}</span>
<span id="away"></span></header>
<main>${sections}</main>
<script>${new Html(SCRIPT)}</script>`);
}

/** A page that stands still, with a way back. */
export function stillPage(content: Html): string {
  return documentOf(html`<header><h1>tangolog</h1><a href="./">all objects</a></header>
<main><section class="wide">${content}</section></main>`);
}

function documentOf(body: Html): string {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>tangolog</title>
<style>${new Html(STYLE)}</style>
</head>
<body>
${body}
</body>
</html>
`.text;
}
