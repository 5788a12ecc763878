/** The CSS of a report. The charts use its colours too. */
export const pageStyle = `
:root {
  color-scheme: light dark;
  --paper: light-dark(#fff, #12181e);
  --ink: light-dark(#17212b, #e3e8ec);
  --quiet: light-dark(#5d6974, #98a4af);
  --rule: light-dark(#d9dee3, #323c46);
  --alert: light-dark(#a83a12, #f0936c);
  --curve-0: light-dark(#17609f, #66ace8);
  --curve-1: light-dark(#c4511a, #ee8a55);
  --curve-2: light-dark(#23825a, #5fc197);
  --curve-3: light-dark(#8750ab, #bd92e0);
  --curve-4: light-dark(#a67a00, #d9b34a);
  --curve-5: light-dark(#bd3d6d, #ee82a9);
  --curve-6: light-dark(#2b8794, #62c0cd);
  --curve-7: light-dark(#59626b, #a9b3bc);
}
* { box-sizing: border-box; margin: 0; }
body {
  margin: auto;
  max-width: 70rem;
  padding: 2.5rem clamp(1rem, 4vw, 2.5rem);
  background: var(--paper);
  color: var(--ink);
  font: 1rem/1.5 system-ui, sans-serif;
  font-variant-numeric: tabular-nums;
  overflow-wrap: anywhere;
}
h1, h3 { font-size: 1rem; }
h1, small, dt, caption, .notes { color: var(--quiet); }
small, dt { display: block; font-size: 0.8125rem; }
a { color: var(--curve-0); }
select { max-width: 100%; padding: 0.25rem; font: inherit; }
section { margin-top: 3rem; }
.headline { margin: 0.375rem 0 1.25rem; max-width: 46rem; font-size: 1.75rem; line-height: 1.25; }
.warning { margin-bottom: 1rem; padding: 0.75rem 1rem; border-left: 3px solid var(--alert); }
.warning li { display: block; }
.warning, tbody tr:hover { background: color-mix(in srgb, var(--alert) 8%, transparent); }
.setup, .facts, .notes { margin-top: 1rem; font-size: 0.9375rem; }
.setup { display: grid; gap: 1rem; padding-top: 1rem; border-top: 1px solid var(--rule); }
.facts, .panels {
  display: grid;
  gap: 1rem 2rem;
  grid-template-columns: repeat(auto-fit, minmax(18rem, 1fr));
}
.heading { display: flex; flex-wrap: wrap; align-items: baseline; justify-content: space-between; }
.panel { display: flex; flex-direction: column; min-width: 0; margin-top: 1rem; }
.plot { margin-top: auto; }
.plot svg { overflow: visible; }
.across { text-align: right; }
.plot svg, .plot figure > div { --plot-background: var(--paper); font-size: 12px; }
.scroll { overflow: auto; max-height: 40rem; margin-top: 1rem; border-bottom: 1px solid var(--rule); }
table { width: 100%; border-collapse: collapse; font-size: 0.875rem; overflow-wrap: normal; }
caption, th, td { padding: 0.375rem 1rem 0.375rem 0; text-align: left; vertical-align: top; }
th { position: sticky; top: 0; background: var(--paper); box-shadow: inset 0 -1px var(--ink); }
td { border-top: 1px solid var(--rule); }
th button { padding: 0; border: 0; background: none; color: inherit; font: inherit; cursor: pointer; }
#points :is(th, td) { text-align: right; white-space: nowrap; }
[aria-sort="ascending"]::after { content: " ↑"; }
[aria-sort="descending"]::after { content: " ↓"; }
@media print {
  :root { color-scheme: light; font-size: 75%; }
  section:has(.chart), tr { break-inside: avoid; }
  .scroll { max-height: none; overflow: visible; }
  #points :is(th, td) { white-space: normal; }
}
`;
