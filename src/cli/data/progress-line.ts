import { formatElapsed, formatRate } from '../../stdx/figures.js';
import { countOf } from '../../stdx/wording.js';
import type { LiveText } from '../output/live-text.js';

const REDRAW_MS = 200;
const BAR = 20;

/** Shows `[#####.....] 50%  10000 rows  8200/s  1s left` on a terminal. */
export class ProgressLine {
  readonly #live: LiveText;
  readonly #noun: string;
  readonly #width: number;
  /** Rates count from the first update, so rows finished by an earlier run do not inflate them. */
  #first: { readonly count: number; readonly share: number; readonly atMs: number } | undefined;
  #drawnMs: number | undefined;

  constructor(live: LiveText, noun: string, width: number) {
    this.#live = live;
    this.#noun = noun;
    this.#width = width;
  }

  /** `share` runs from 0 to 1. Without it, the line has no bar and no time left. */
  async update(count: number, share: number | undefined, atMs: number): Promise<void> {
    const first = (this.#first ??= { count, share: share ?? 0, atMs });
    if (atMs - (this.#drawnMs ?? first.atMs) < REDRAW_MS) return;
    this.#drawnMs = atMs;
    const tookMs = atMs - first.atMs;
    const rate = formatRate((1000 * (count - first.count)) / tookMs);
    let line = `${countOf(count, this.#noun)}  ${rate}/s`;
    if (share !== undefined && share > first.share) {
      const left = formatElapsed((tookMs * (1 - share)) / (share - first.share));
      line = `${Math.floor(100 * share)}%  ${line}  ${left} left`;
      const bar = `[${'#'.repeat(Math.floor(BAR * share)).padEnd(BAR, '.')}] `;
      if (bar.length + line.length < this.#width) line = bar + line;
    }
    await this.#live.show(line.slice(0, this.#width - 1));
  }

  /** Erases the line. */
  async end(): Promise<void> {
    await this.#live.end();
  }
}
