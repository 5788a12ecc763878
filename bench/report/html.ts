/** The markup that both write-report.ts and the browser code build. */
import type { Chart } from './chart.ts';

const RING_CAPTION = 'A ring marks a point whose rate was still rising after the warm-up.';

/** Markup, which `html` does not escape. */
export class Html {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export type Content = Html | string | number | false | undefined | readonly Content[];

/** A template tag that escapes text, joins arrays, and omits `false` and `undefined`. */
export function html(parts: TemplateStringsArray, ...values: Content[]): Html {
  const render = (value: Content): string => {
    if (value instanceof Html) return value.text;
    if (Array.isArray(value)) return value.map(render).join('');
    if (value === false || value === undefined) return '';
    return String(value).replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
  };
  return new Html(parts.map((part, index) => part + render(values[index])).join(''));
}

/** Returns the contents of a `<figure>`, without the plots. */
export function chartHtml({ panels, findings = [], caption }: Chart): Html {
  const elements = panels.map(({ heading, note, x, y }) => {
    const label = `${y.label} by ${x.label.toLowerCase()}`;
    return html`<div class="panel">${heading && html`<h3>${heading}</h3>`}<small>${note}</small>
<div class="plot" role="img" aria-label="${label}"></div><small class="across">${x.label}</small></div>`;
  });
  const points = panels.flatMap(({ curves }) => curves.flatMap((curve) => curve.points));
  const ring = points.some(({ isRising }) => isRising) && ` ${RING_CAPTION}`;
  return html`<div class="panels">${elements}</div>
<figcaption>${findings.map((text) => html`<p>${text}</p>`)}<small>${caption}${ring}</small></figcaption>`;
}
