/** The CSS of a report. Plots read their colours from these variables when they are drawn. */

const curveColours = Array.from(
  { length: 8 },
  (_one, index) => `.curve-${index} { border-color: var(--curve-${index}) !important; }`,
).join('\n');

export const pageStyle = `:root {
  color-scheme: light;
  --paper: #fff;
  --ink: #17212b;
  --quiet: #5d6974;
  --rule: #d9dee3;
  --grid: #eaedf0;
  --tint: #f4f6f8;
  --accent: #17609f;
  --alert: #a83a12;
  --alert-tint: #fcf1ec;
  --curve-0: #17609f;
  --curve-1: #c4511a;
  --curve-2: #23825a;
  --curve-3: #8750ab;
  --curve-4: #a67a00;
  --curve-5: #bd3d6d;
  --curve-6: #2b8794;
  --curve-7: #59626b;
}
@media screen and (prefers-color-scheme: dark) {
  :root:not(.paper) {
    color-scheme: dark;
    --paper: #12181e;
    --ink: #e3e8ec;
    --quiet: #98a4af;
    --rule: #323c46;
    --grid: #222b33;
    --tint: #1b232b;
    --accent: #74b3e8;
    --alert: #f0936c;
    --alert-tint: #2c1f1a;
    --curve-0: #66ace8;
    --curve-1: #ee8a55;
    --curve-2: #5fc197;
    --curve-3: #bd92e0;
    --curve-4: #d9b34a;
    --curve-5: #ee82a9;
    --curve-6: #62c0cd;
    --curve-7: #a9b3bc;
  }
}
* { box-sizing: border-box; }
body {
  margin: 0 auto;
  max-width: 70rem;
  padding: 3rem clamp(1rem, 4vw, 2.5rem) 2rem;
  background: var(--paper);
  color: var(--ink);
  font: 1rem/1.5 system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, sans-serif;
  font-variant-numeric: tabular-nums;
  text-wrap: pretty;
  overflow-wrap: anywhere;
}
h1, h2, h3, p, ul, dl, dd, figure, fieldset { margin: 0; padding: 0; border: 0; }
h1 { font-size: 1.0625rem; font-weight: 600; color: var(--quiet); }
h2 { font-size: 1.375rem; font-weight: 600; line-height: 1.25; letter-spacing: -0.01em; }
h3 { font-size: 1rem; font-weight: 600; }
small { font-size: 0.8125rem; color: var(--quiet); }
code { font: 0.875rem/1.5 ui-monospace, "SF Mono", Menlo, Consolas, monospace; }
a { color: var(--accent); text-underline-offset: 0.2em; }
button, select { font: inherit; color: inherit; }
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; }
[hidden] { display: none !important; }

.finding {
  margin: 0.375rem 0 1.5rem;
  max-width: 46rem;
  font-size: clamp(1.375rem, 1rem + 1.8vw, 2rem);
  line-height: 1.25;
  letter-spacing: -0.015em;
}
h1 + .warning { margin-top: 0.75rem; }
.scope { max-width: 46rem; margin-top: 0.75rem; }
.warning {
  margin: 0 0 1.25rem;
  padding: 0.75rem 1rem;
  list-style: none;
  border-left: 3px solid var(--alert);
  background: var(--alert-tint);
}
.warning li + li { margin-top: 0.25rem; }
.notes { margin-top: 1rem; padding-left: 1.125rem; font-size: 0.9375rem; color: var(--quiet); }
.facts {
  display: grid;
  grid-template-columns: repeat(auto-fit, minmax(min(100%, 17rem), 1fr));
  gap: 1rem 2rem;
  margin-top: 1.5rem;
  padding-top: 1rem;
  border-top: 1px solid var(--rule);
  font-size: 0.9375rem;
}
.facts .wide { grid-column: 1 / -1; }
.facts small { display: block; line-height: 1.4; }
dt { font-size: 0.8125rem; color: var(--quiet); }

section { margin-top: 3.5rem; }
.heading {
  display: flex;
  flex-wrap: wrap;
  align-items: baseline;
  justify-content: space-between;
  gap: 0.5rem 1.5rem;
  margin-bottom: 1rem;
}
.filters { display: flex; flex-wrap: wrap; gap: 0.25rem 2rem; margin-bottom: 0.75rem; }
.choice, .filter { display: flex; flex-wrap: wrap; align-items: baseline; gap: 0 1rem; font-size: 0.9375rem; }
.choice legend, .filter legend { float: left; padding: 0; color: var(--quiet); }
:is(.choice, .filter) input { position: absolute; opacity: 0; }
:is(.choice, .filter) span {
  display: block;
  padding: 0.25rem 0;
  border-bottom: 2px solid transparent;
  cursor: pointer;
}
:is(.choice, .filter) span:hover { border-color: var(--rule); }
:is(.choice, .filter) :checked + span { border-color: var(--accent); font-weight: 600; }
:is(.choice, .filter) :focus-visible + span { outline: 2px solid var(--accent); outline-offset: 2px; }
.choice select { max-width: 100%; padding: 0.25rem; border: 1px solid var(--rule); background: var(--paper); }

.panels { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 26rem), 1fr)); gap: 2rem; }
.panels:has(> :nth-child(3)) { grid-template-columns: repeat(auto-fit, minmax(min(100%, 19rem), 1fr)); }
.panel { display: flex; flex-direction: column; min-width: 0; }
.setup { font-size: 0.8125rem; color: var(--quiet); }
.legend { display: flex; flex-wrap: wrap; gap: 0 1.25rem; margin: 0 0 0.75rem; list-style: none; }
.legend button {
  display: flex;
  align-items: center;
  gap: 0.5rem;
  padding: 0.1875rem 0;
  border: 0;
  background: none;
  font-size: 0.875rem;
  text-align: left;
  cursor: pointer;
}
.legend .off { opacity: 0.4; }
.legend i { flex: none; width: 1.5rem; border-top: 2.5px solid var(--quiet); }
.legend .dashed { border-top-style: dashed; }
.legend .dotted { border-top-style: dotted; }
${curveColours}
.axis { margin-top: auto; font-size: 0.8125rem; color: var(--quiet); }
.across { margin-top: 0; text-align: right; }
.plot { height: 24rem; overflow: hidden; }
.hint {
  position: absolute;
  z-index: 1;
  width: max-content;
  max-width: 16rem;
  padding: 0.375rem 0.5rem;
  border: 1px solid var(--rule);
  background: var(--paper);
  font-size: 0.8125rem;
  line-height: 1.4;
  white-space: pre-line;
  pointer-events: none;
}
figcaption { max-width: 46rem; margin-top: 0.75rem; }
figcaption p + p { margin-top: 0.25rem; }
.key { font-size: 0.875rem; color: var(--quiet); }

.scroll { overflow: auto; max-height: 40rem; border-bottom: 1px solid var(--rule); }
table { width: 100%; border-collapse: collapse; font-size: 0.875rem; }
:is(thead th, td) { overflow-wrap: normal; }
caption { padding-bottom: 0.5rem; text-align: left; color: var(--quiet); }
thead th { position: sticky; top: 0; background: var(--paper); box-shadow: inset 0 -1px var(--ink); }
th, td { padding: 0.375rem 1rem 0.375rem 0; text-align: right; vertical-align: top; white-space: nowrap; }
th { font-weight: 400; }
:is(th, td):first-child { text-align: left; }
thead button {
  padding: 0;
  border: 0;
  background: none;
  font-weight: 600;
  text-align: inherit;
  cursor: pointer;
}
[aria-sort] button::after { content: " \\2191"; }
[aria-sort="descending"] button::after { content: " \\2193"; }
tbody tr { border-top: 1px solid var(--grid); }
tbody tr:hover { background: var(--tint); }
td small { display: block; font-size: 0.75rem; }
.words :is(th, td) { text-align: left; white-space: normal; }

@media (max-width: 40rem) {
  body { padding-top: 1.5rem; }
  section { margin-top: 2.5rem; }
  .plot { height: 19rem; }
}
/* The class "paper" is set while printing. Plots are drawn before the print layout exists, so they are
   drawn at the printable width of A4 and then scaled to fit. */
:root.paper { font-size: 75%; }
.paper body { width: 180mm; padding: 0; }
.paper .plot { height: 4.6cm; }
.paper .panels:has(> :nth-child(3)) { grid-template-columns: repeat(3, 1fr); gap: 1rem; }
@media print {
  @page { margin: 15mm; }
  :root { font-size: 75%; }
  body, .paper body { width: auto; max-width: none; padding: 0; }
  section, .finding { margin-top: 1.5rem; }
  .figure, tr { break-inside: avoid; }
  .heading, caption { break-after: avoid; }
  tbody tr:nth-child(-n + 3) { break-before: avoid; }
  .plot, .paper .plot { height: auto; }
  .plot :is(.uplot, .u-wrap, canvas) { width: 100% !important; height: auto !important; }
  :is(.choice, .filter) label:has(input:not(:checked)) { display: none; }
  .scroll { max-height: none; overflow: visible; }
  thead th { position: static; border-bottom: 1px solid var(--ink); box-shadow: none; }
  thead button { display: contents; }
  th, td { padding-right: 0.5rem; white-space: normal; }
  #csv { display: none; }
}
`;
