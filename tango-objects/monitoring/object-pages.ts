/**
 * The dashboard's panels and pages about objects. All viewers share one ObjectSurvey, which collects the data
 * for the panels and is freed when no viewer is left.
 */
import type { ObjectPages } from '../../runtime/dashboard/dashboard.ts';
import type { Html } from '../../runtime/dashboard/html.ts';
import type { ObjectPanels } from '../../runtime/dashboard/panels.ts';
import type { HistoryContext } from '../../runtime/objects/history/history.ts';
import type { StateSizes } from '../../runtime/stats/state-sizes.ts';
import { unrefDelay } from '../../shared-memory/real-time.ts';
import { entriesPage } from './entries-page.ts';
import { emptyPanels, objectPanels } from './object-panels.ts';
import { ObjectSurvey, type Survey } from './object-survey.ts';

/** The copies of objects are freed after this long without a request (docs/operations/dashboard.md). */
const CACHE_MS = 5000;
const LOADING_MESSAGE = 'The objects are being read.';

export class SurveyedPages implements ObjectPages {
  readonly #context: HistoryContext;
  readonly #sizes: StateSizes;
  #survey: ObjectSurvey | undefined;
  /** The latest survey, or a message that explains why there is no survey. */
  #latest: Survey | string = LOADING_MESSAGE;
  #refreshing: Promise<void> | undefined;
  #evictionTimer: AbortController | undefined;
  /** Pages of entries are rendered one at a time, because each may copy a whole map. */
  #lastPage: Promise<unknown> = Promise.resolve();

  constructor(context: HistoryContext, sizes: StateSizes) {
    this.#sizes = sizes;
    this.#context = context;
  }

  look(): Promise<void> {
    this.#refreshing ??= this.#refresh();
    return this.#refreshing;
  }

  panels(showsData: boolean): ObjectPanels {
    if (typeof this.#latest === 'string') return emptyPanels(this.#latest);
    return objectPanels(this.#latest, this.#context.client, showsData);
  }

  entries(query: URLSearchParams): Promise<Html> {
    const page = this.#lastPage.then(() => entriesPage(this.#context, query));
    this.#lastPage = page.catch(() => {});
    return page;
  }

  async #refresh(): Promise<void> {
    this.#evictionTimer?.abort();
    this.#survey ??= new ObjectSurvey(this.#context, this.#sizes);
    // Show only the error code: every viewer sees this text, and a message may contain application data.
    const failed = ({ code, name }: NodeJS.ErrnoException): string =>
      `The objects cannot be read: ${code ?? name}`;
    this.#latest = await this.#survey.collect().catch(failed);
    this.#refreshing = undefined;
    this.#evictionTimer = new AbortController();
    void this.#evictLater(this.#evictionTimer.signal);
  }

  async #evictLater(signal: AbortSignal): Promise<void> {
    await unrefDelay(CACHE_MS, signal);
    if (signal.aborted) return;
    this.#survey = undefined;
    this.#latest = LOADING_MESSAGE;
  }
}
