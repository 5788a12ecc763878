/**
 * The dashboard's HTML pages. Their script and style are inline, and the content security policy allows no
 * other script or style.
 */
import { createHash } from 'node:crypto';
import { Html, html } from './html.ts';
import type { LogPanels, ObjectPanels } from './panels.ts';

/** The page's style sheet. It uses one column on small screens, and follows the system's color scheme. */
const STYLE = `
:root {
  color-scheme: light dark;
  --paper: #fcfcfb; --card: #ffffff; --ink: #1d2126; --soft: #68707a; --rule: #e3e5e8;
  --entry: #3b73af; --junk: #d79a2b; --open: #c8463c; --trimmed: #c9cdd2; --lost: #1d2126;
  --well: #2f7d4f; --new: #e8f1e9;
}
@media (prefers-color-scheme: dark) {
  :root {
    --paper: #15181c; --card: #1d2126; --ink: #e4e7ea; --soft: #98a1ab; --rule: #31373e;
    --entry: #6b9fd6; --junk: #d9a441; --open: #e5776d; --trimmed: #4a515a; --lost: #f4f5f6;
    --well: #6fbf8e; --new: #24352a;
  }
}
* { box-sizing: border-box; }
body {
  margin: 0 auto; padding: 1rem; max-width: 72rem; background: var(--paper); color: var(--ink);
  font: 15px/1.45 system-ui, sans-serif; font-variant-numeric: tabular-nums;
}
header {
  display: flex; flex-wrap: wrap; gap: .2rem 1rem; align-items: baseline; margin-bottom: 1rem;
}
h1 { font-size: 1.2rem; margin: 0; }
h2 { font-size: .95rem; margin: 0 0 .6rem; }
h3 { font-size: .85rem; font-weight: 500; color: var(--soft); margin: 0 0 .25rem; }
p { margin: 0 0 .5rem; }
p:last-child { margin-bottom: 0; }
.note { margin-top: .6rem; }
small { color: var(--soft); font-size: .8rem; }
section {
  background: var(--card); border: 1px solid var(--rule); border-radius: 6px; padding: .9rem;
}
main { display: grid; gap: .8rem; grid-template-columns: minmax(0, 1fr); }
.well { color: var(--well); } .busy { color: var(--junk); }
#away { color: var(--open); }
.away main, .away #state { opacity: .45; }
.charts { display: grid; gap: .9rem; grid-template-columns: repeat(2, minmax(0, 1fr)); }
.chart p { margin: 0; } .chart b { font-size: 1.35rem; font-weight: 600; }
.chart svg { display: block; width: 100%; height: 2.6rem; }
.area { fill: var(--entry); opacity: .15; }
.line { fill: none; stroke: var(--entry); stroke-width: 1.5; vector-effect: non-scaling-stroke; }
dl {
  display: grid; gap: .2rem 1.5rem; margin: .9rem 0 0;
  grid-template-columns: repeat(auto-fit, minmax(13rem, 1fr));
}
dl div {
  display: flex; justify-content: space-between; border-top: 1px solid var(--rule);
  padding-top: .2rem;
}
dt { color: var(--soft); } dd { margin: 0; } dd i { color: var(--soft); font-style: normal; }
.tape { display: block; width: 100%; height: 4rem; shape-rendering: crispEdges; }
.last { display: block; width: 100%; height: 1.1rem; margin-bottom: .7rem; }
.entry { fill: var(--entry); background: var(--entry); }
.junk { fill: var(--junk); background: var(--junk); }
.open { fill: var(--open); background: var(--open); }
.trimmed { fill: var(--trimmed); background: var(--trimmed); }
path.lost, i.lost { fill: var(--lost); background: var(--lost); } .disk { fill: var(--well); }
.ends { display: flex; justify-content: space-between; }
.legend { display: flex; flex-wrap: wrap; gap: .2rem 1rem; font-size: .85rem; }
.legend i {
  display: inline-block; width: .7rem; height: .7rem; border-radius: 2px; margin-right: .35rem;
}
.chain { display: flex; flex-wrap: wrap; gap: .4rem; align-items: center; }
.unit {
  border: 1px solid var(--rule); border-radius: 5px; padding: .25rem .55rem;
  flex: 1 1 7rem; max-width: 10rem;
}
.unit.new { background: var(--new); border-color: var(--well); }
.unit.dead { border-color: var(--open); }
.unit.dead small, p.lost, .dead td { color: var(--open); } .arrow { color: var(--soft); }
.full { display: block; width: 100%; height: 4px; margin-top: .2rem; background: var(--rule); }
.full rect { fill: var(--entry); }
table { border-collapse: collapse; width: 100%; }
th { font-weight: 500; color: var(--soft); font-size: .8rem; }
th, td {
  text-align: right; padding: .25rem .4rem; border-bottom: 1px solid var(--rule);
  vertical-align: top;
}
.threads tr > :nth-child(2) { text-align: left; }
.named tr > * { white-space: nowrap; }
.named tr > :first-child { width: 60%; white-space: normal; }
.named tr > :first-child, .entries tr > *, h2 { text-align: left; overflow-wrap: anywhere; }
.named small { display: inline-block; }
.entries { table-layout: fixed; } .entries th:first-child { width: 38%; }
.job { padding-left: 1.2rem; font-size: .85rem; } .failed { color: var(--open); }
a { color: var(--entry); } code { font: .8rem/1.4 ui-monospace, monospace; }
form { display: flex; gap: .5rem; margin-bottom: .6rem; }
input, button { font: inherit; font-size: 1rem; padding: .3rem .6rem; }
input { flex: 0 1 20rem; min-width: 0; }
ul { list-style: none; margin: 0; padding: 0; } li { display: flex; padding: .15rem 0; }
li small { flex: 0 0 5rem; line-height: 1.8; }
@media (max-width: 26rem) {
  .threads tr > :last-child { display: none; }
}
@media (max-width: 32rem) {
  .named tr { display: flex; flex-wrap: wrap; border-bottom: 1px solid var(--rule); }
  .named tr > * { flex: 1; border: 0; padding-block: .15rem; }
  .named tr > :first-child { flex: 0 0 100%; } .named th:first-child { display: none; }
}
@media (min-width: 56rem) {
  main { grid-template-columns: repeat(2, minmax(0, 1fr)); }
  .wide { grid-column: 1 / -1; } .charts { grid-template-columns: repeat(5, minmax(0, 1fr)); }
}
`;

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

/** Returns the Content-Security-Policy. It is a function, so that loading this module is cheap. */
export const pagePolicy = (): string =>
  [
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
