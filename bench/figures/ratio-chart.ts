/** Draws the README's chart as an SVG file, with the scales and the colours of a report. */
import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import { axisOf, scaleOf } from '../report/axes.ts';
import type { Axis } from '../report/chart.ts';
import { PALETTE } from '../report/palette.ts';
import { digits, type Ratio } from './figures-page.ts';

const TITLE = 'tangolog compared with the best peer';
const FILLS = { win: 'var(--curve-0)', tie: 'var(--quiet)', loss: 'var(--curve-1)' };
/** The chart has a background, because the theme of the page around it may differ from the browser's. */
const STYLE = `${PALETTE}\nsvg { background: var(--paper); color: var(--ink); font-size: 13px; }`;
/** In pixels. The left margin holds the rows' labels, and the right margin their ratios. */
const LAYOUT = { width: 860, marginTop: 40, marginRight: 170, marginBottom: 54, marginLeft: 340 };
const ROW_HEIGHT = 26;

/** Draws a bar from 1 to each ratio, from the best ratio to the worst. */
export function drawRatios(ratios: readonly Ratio[]): string {
  const plain = ratios.map((row) => ({ ...row, label: row.label.replaceAll('`', '') }));
  const rows = plain.sort((a, b) => b.ratio - a.ratio);
  const values = rows.map(({ ratio }) => ratio);
  const range = [Math.min(0.1, ...values), Math.max(10, ...values)];
  const x: Axis = {
    name: 'ratio',
    label: 'Ratio of the medians (logarithmic)',
    scale: 'log',
    range,
  };
  const scale = scaleOf(x, 3);
  const { document } = parseHTML('<html></html>');
  const fill = ({ verdict }: Ratio): string => FILLS[verdict];
  const text = ({ verdict, ratio, peer }: Ratio): string =>
    `${verdict}, ${digits(ratio, 2)} × ${peer}`;
  const above = { x: 1, frameAnchor: 'top', dy: -22 } as const;
  const svg = Plot.plot({
    ...{ ...LAYOUT, document, ariaLabel: TITLE },
    height: LAYOUT.marginTop + rows.length * ROW_HEIGHT + LAYOUT.marginBottom,
    x: { ...scale, grid: true },
    y: {
      domain: rows.map(({ label }) => label),
      padding: 0.35,
      label: null,
      tickSize: 0,
      grid: true,
    },
    marks: [
      Plot.axisX({
        ...{ ...axisOf(x, scale), text: (tick: number) => `${tick} ×` },
        ...{ label: x.label, labelAnchor: 'center', labelArrow: 'none', labelOffset: 42 },
      }),
      Plot.barX(rows, { x1: 1, x2: 'ratio', y: 'label', fill }),
      Plot.ruleX([1]),
      Plot.text(rows, {
        y: 'label',
        text,
        fill,
        frameAnchor: 'right',
        textAnchor: 'start',
        dx: 12,
      }),
      Plot.text(['← the best peer is faster'], { ...above, textAnchor: 'end', dx: -8 }),
      Plot.text(['tangolog is faster →'], { ...above, textAnchor: 'start', dx: 8 }),
    ],
  });
  svg.setAttribute('xmlns', 'http://www.w3.org/2000/svg');
  svg.querySelector('style').textContent = STYLE;
  // Without the last digits of its coordinates, the file is the same on every version of Node.
  return `${svg.outerHTML.replace(/\d+\.\d{7,}/g, (exact: string) => Number(Number(exact).toFixed(2)))}\n`;
}
