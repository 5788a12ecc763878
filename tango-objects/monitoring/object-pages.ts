/**
 * The dashboard's panels and pages about objects. All viewers share one survey, which is freed when they
 * leave.
 */
import type { ObjectPages } from '../../runtime/dashboard/dashboard.ts';
import type { Html } from '../../runtime/dashboard/html.ts';
import type { ObjectPanels } from '../../runtime/dashboard/panels.ts';
import type { PastWorld } from '../../runtime/objects/history/history.ts';
import type { StateSizes } from '../../runtime/stats/state-sizes.ts';
import { unheldDelay } from '../../shared-memory/real-time.ts';
import { entriesPage } from './entries-page.ts';
import { emptyPanels, objectPanels } from './object-panels.ts';
import { ObjectSurvey, type Survey } from './object-survey.ts';

/** The copies of objects are freed after this long without a request. */
const KEPT_MS = 5000;
const NOT_YET = 'The objects are being read.';

export class SurveyedPages implements ObjectPages {
  readonly #world: PastWorld;
  readonly #sizes: StateSizes;
  #survey: ObjectSurvey | undefined;
  /** The latest survey, or a message that explains why there is no survey. */
  #latest: Survey | string = NOT_YET;
  #looking: Promise<void> | undefined;
  #unwatched: AbortController | undefined;
  /** Pages of entries are rendered one at a time, because each may copy a whole map. */
  #lastPage: Promise<unknown> = Promise.resolve();

  constructor(world: PastWorld, sizes: StateSizes) {
    this.#sizes = sizes;
    this.#world = world;
  }

  look(): Promise<void> {
    this.#looking ??= this.#look();
    return this.#looking;
  }

  panels(showsData: boolean): ObjectPanels {
    if (typeof this.#latest === 'string') return emptyPanels(this.#latest);
    return objectPanels(this.#latest, this.#world.client, showsData);
  }

  entries(query: URLSearchParams): Promise<Html> {
    const page = this.#lastPage.then(() => entriesPage(this.#world, query));
    this.#lastPage = page.catch(() => {});
    return page;
  }

  async #look(): Promise<void> {
    this.#unwatched?.abort();
    this.#survey ??= new ObjectSurvey(this.#world, this.#sizes);
    // Show only the error code: every viewer sees this text, and a message may contain application data.
    const failed = ({ code, name }: NodeJS.ErrnoException): string =>
      `The objects cannot be read: ${code ?? name}`;
    this.#latest = await this.#survey.look().catch(failed);
    this.#looking = undefined;
    this.#unwatched = new AbortController();
    void this.#forgetLater(this.#unwatched.signal);
  }

  async #forgetLater(signal: AbortSignal): Promise<void> {
    await unheldDelay(KEPT_MS, signal);
    if (signal.aborted) return;
    this.#survey = undefined;
    this.#latest = NOT_YET;
  }
}
