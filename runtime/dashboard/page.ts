/**
 * The dashboard's HTML pages. Their script and style are inline, and the content security policy allows no
 * other script or style.
 */
import { createHash } from 'node:crypto';
import { Html, html } from './html.ts';
import { STYLE } from './page-style.ts';
import type { LogPanels, ObjectPanels } from './panels.ts';

/**
 * The page's script. It disconnects while the page is hidden. A blocked server thread keeps its connection
 * open, so the script detects a blocked thread with a timeout. The element `away` shows connection problems.
 */
const SCRIPT = `
const waitMs = 3000;
let events;
let waiting;
function showStatus(why) {
  document.getElementById('away').textContent = why;
  document.body.classList.toggle('away', why !== '');
}
function resetTimeout() {
  clearTimeout(waiting);
  waiting = setTimeout(showStatus, waitMs, 'no answer: the thread that serves this page is busy');
}
function connect() {
  events?.close();
  clearTimeout(waiting);
  if (document.hidden) return;
  events = new EventSource('events');
  resetTimeout();
  events.onerror = () => {
    clearTimeout(waiting);
    if (events.readyState !== 2) return showStatus('no answer: the dashboard has closed');
    // A browser does not reconnect after an error response, so retry explicitly.
    showStatus('no data: too many viewers');
    waiting = setTimeout(connect, waitMs);
  };
  events.onmessage = ({ data }) => {
    showStatus('');
    resetTimeout();
    for (const [id, html] of Object.entries(JSON.parse(data))) {
      const panel = document.getElementById(id);
      if (panel.shown !== html) panel.innerHTML = panel.shown = html;
    }
  };
}
document.addEventListener('visibilitychange', connect);
connect();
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

type Panels = LogPanels & Partial<ObjectPanels>;

const SECTIONS: readonly (readonly [id: keyof Panels, title: string, isWide: boolean])[] = [
  ['rates', 'Rates', true],
  ['objects', 'Objects', true],
  ['jobs', 'Jobs', false],
  ['locks', 'Locks', false],
  ['tape', 'Log', true],
  ['processes', 'Processes', true],
  ['chains', 'Chains', false],
  ['threads', 'Threads', false],
  ['changes', 'Events', true],
];

/** Renders the page with the current panels, so that it has content before the first event arrives. */
export function page(panels: Panels): string {
  const sections = SECTIONS.flatMap(([id, title, isWide]) => {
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

/** Renders a static page with a link back to the dashboard. */
export function staticPage(content: Html): string {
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
