import { plainPaint } from '../../../src/cli/output/colour.js';
import type { RenderOptions } from '../../../src/cli/output/render-options.js';

/** An 80-column ASCII terminal without colour. */
export const PLAIN_OPTIONS: RenderOptions = {
  width: 80,
  bounded: true,
  wide: false,
  header: true,
  unicode: false,
  paint: plainPaint,
  advise: (command) => command,
};
