import { readFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import { expect, it } from 'vitest';
import { colourPaint } from '../../../src/cli/output/colour.js';
import type { RenderOptions } from '../../../src/cli/output/render-options.js';
import { textWidth } from '../../../src/host/text-width.js';
import { PLAIN_OPTIONS } from './plain-options.js';

/** Tests each view against its file in the `golden` folder beside `testUrl`, and at each width. */
export function testGoldenViews(
  views: Readonly<Record<string, (options: RenderOptions) => string>>,
  testUrl: string,
  widths: readonly number[],
): void {
  const names = Object.keys(views);
  const golden = (name: string): string =>
    readFileSync(new URL(`golden/${name}.txt`, testUrl), 'utf8');

  it.each(names)('%s matches its golden file', (name) => {
    expect(views[name]!(PLAIN_OPTIONS)).toBe(golden(name));
  });

  it.each(names)('%s has the same text in colour', (name) => {
    const coloured = views[name]!({ ...PLAIN_OPTIONS, paint: colourPaint });

    expect(stripVTControlCharacters(coloured)).toBe(golden(name));
  });

  it.each(names.flatMap((name) => widths.map((width) => [name, width] as const)))(
    '%s fits %i columns',
    (name, width) => {
      const lines = views[name]!({ ...PLAIN_OPTIONS, width }).split('\n');

      expect(lines.filter((line) => textWidth(line) > width)).toEqual([]);
    },
  );

  it.each(names)('%s has no trailing spaces', (name) => {
    const lines = views[name]!(PLAIN_OPTIONS).split('\n');

    expect(lines.filter((line) => /\s$/.test(line))).toEqual([]);
  });
}
