/**
 * Types for the few browser and uPlot APIs that the page uses. TypeScript's DOM library is not used,
 * because it would declare globals such as `name` and `event` in the whole project and so hide typos.
 */

export interface PageElement {
  readonly dataset: Record<string, string | undefined>;
  readonly clientWidth: number;
  readonly clientHeight: number;
  readonly classList: { toggle(name: string, force?: boolean): boolean };
  readonly style: Record<string, string>;
  readonly value: string;
  checked: boolean;
  innerHTML: string;
  textContent: string | null;
  hidden: boolean;
  href: string;
  querySelector(selector: string): PageElement | null;
  querySelectorAll(selector: string): Iterable<PageElement>;
  closest(selector: string): PageElement | null;
  append(...children: PageElement[]): void;
  replaceChildren(...children: PageElement[]): void;
  getAttribute(name: string): string | null;
  setAttribute(name: string, value: string): void;
  removeAttribute(name: string): void;
  addEventListener(type: string, listener: (event: PageEvent) => void): void;
}

export interface PageEvent {
  readonly target: PageElement;
}

export interface PageDocument extends PageElement {
  readonly documentElement: PageElement;
  getElementById(id: string): PageElement | null;
  createElement(name: string): PageElement;
}

export interface PageWindow {
  readonly devicePixelRatio: number;
  addEventListener(type: string, listener: () => void): void;
  matchMedia(query: string): PageElement;
  getComputedStyle(element: PageElement): { getPropertyValue(name: string): string };
  requestAnimationFrame(callback: () => void): void;
}

/** The 2D drawing context of a canvas. */
export interface CanvasContext {
  strokeStyle: string;
  fillStyle: string;
  globalAlpha: number;
  lineWidth: number;
  lineJoin: string;
  font: string;
  textAlign: string;
  textBaseline: string;
  save(): void;
  restore(): void;
  beginPath(): void;
  moveTo(x: number, y: number): void;
  lineTo(x: number, y: number): void;
  arc(x: number, y: number, radius: number, from: number, to: number): void;
  rect(x: number, y: number, width: number, height: number): void;
  clip(): void;
  stroke(): void;
  fill(): void;
  fillText(text: string, x: number, y: number): void;
  measureText(text: string): { readonly width: number };
  setLineDash(lengths: readonly number[]): void;
}

export interface Box {
  readonly left: number;
  readonly top: number;
  readonly width: number;
  readonly height: number;
}

/** An instance of uPlot. */
export interface Plot {
  readonly ctx: CanvasContext;
  /** The plotting area, in canvas pixels. */
  readonly bbox: Box;
  /** An element that covers the plotting area. */
  readonly over: PageElement;
  readonly cursor: { readonly left?: number; readonly top?: number };
  valToPos(value: number, scale: string, isCanvas?: boolean): number;
  redraw(rebuildPaths?: boolean): void;
  destroy(): void;
}

/** The uPlot constructor. Its options are not type-checked. */
export interface Plotter {
  new (options: object, data: readonly (readonly number[])[], target: PageElement): Plot;
  readonly pxRatio: number;
}
