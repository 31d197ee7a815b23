import type { Advise } from '../errors/advice.js';
import type { Paint } from './colour.js';

/** Rendering options: everything a renderer knows about its destination. */
export interface RenderOptions {
  /** Line width in cells, for wrapping. */
  readonly width: number;
  /**
   * Whether tables fit the width by dropping columns, then truncating text. False for pipes and
   * files.
   */
  readonly bounded: boolean;
  /** `-o wide`: show every column regardless of width. */
  readonly wide: boolean;
  /** Whether tables have a header row. */
  readonly header: boolean;
  /** Whether non-ASCII drawing characters are allowed. */
  readonly unicode: boolean;
  readonly paint: Paint;
  /** Completes suggested commands. */
  readonly advise: Advise;
}

/** Maximum table width in cells. */
export function tableWidth({ width, wide, bounded }: RenderOptions): number {
  return wide || !bounded ? Number.POSITIVE_INFINITY : width;
}
