/** Tests the status messages of the page's script while no events arrive, in a fake browser. */
import { runInNewContext } from 'node:vm';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { page } from './page.ts';

const pages = suite('dashboard page');

interface Source {
  /** 0 means connecting, 1 open, and 2 rejected. */
  readyState: number;
  close(): void;
  onerror(): void;
  onmessage(event: { readonly data: string }): void;
}

/** Runs the page's script. Timers fire only when the test calls passTime(). */
class Browser {
  readonly sources: Source[] = [];
  readonly #elements = new Map<string, { textContent: string; innerHTML: string }>();
  readonly #timers = new Map<number, () => void>();
  #made = 0;

  constructor() {
    const panels = { state: '', rates: '', tape: '', chains: '', threads: '', changes: '' };
    const [, script = ''] = /<script>(.*)<\/script>/s.exec(page(panels)) ?? [];
    const { sources } = this;
    runInNewContext(script, {
      document: {
        hidden: false,
        body: { classList: { toggle: () => {} } },
        addEventListener: () => {},
        getElementById: (id: string) => this.#element(id),
      },
      EventSource: function open(this: Source) {
        Object.assign(this, { readyState: 0, close: () => {} });
        sources.push(this);
      },
      setTimeout: (call: (...args: unknown[]) => void, _ms: number, ...args: unknown[]) => {
        this.#timers.set(++this.#made, () => call(...args));
        return this.#made;
      },
      clearTimeout: (timer: number) => this.#timers.delete(timer),
    });
  }

  get source(): Source {
    return this.sources[this.sources.length - 1];
  }

  /** The status message, which is empty while events arrive. */
  get note(): string {
    return this.#element('away').textContent;
  }

  passTime(): void {
    const due = [...this.#timers.values()];
    this.#timers.clear();
    for (const call of due) call();
  }

  #element(id: string) {
    const element = this.#elements.get(id) ?? { textContent: '', innerHTML: '' };
    this.#elements.set(id, element);
    return element;
  }
}

function send({ source }: Browser): void {
  source.readyState = 1;
  source.onmessage({ data: '{"state":"serving"}' });
}

pages('reports a busy thread when an open connection goes silent', () => {
  const browser = new Browser();
  send(browser);
  assert.is(browser.note, '');
  browser.passTime();
  assert.match(browser.note, /is busy$/);
  send(browser);
  assert.is(browser.note, '');
});

pages('reports a closed dashboard for as long as no server responds', () => {
  const browser = new Browser();
  send(browser);
  browser.source.readyState = 0;
  browser.source.onerror();
  browser.passTime();
  assert.match(browser.note, /has closed$/);
});

pages('reports too many viewers, and reconnects', () => {
  const browser = new Browser();
  browser.source.readyState = 2;
  browser.source.onerror();
  assert.match(browser.note, /too many viewers/);
  browser.passTime();
  assert.is(browser.sources.length, 2);
  send(browser);
  assert.is(browser.note, '');
});

pages.run();
