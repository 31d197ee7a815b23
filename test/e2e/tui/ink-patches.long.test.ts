import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build, type Plugin } from 'esbuild';
import { expect, it, onTestFinished } from 'vitest';

const PLUGIN = new URL('../../../scripts/build/ink-patches.mjs', import.meta.url).href;
const MIB = 1024 ** 2;

/** Prints how much the heap grows while each cache gets 40,000 new texts of 100 bytes. */
const GROWTH = `
  import measureText from './node_modules/ink/build/measure-text.js';
  import wrapText from './node_modules/ink/build/wrap-text.js';
  const heap = () => (gc(), process.memoryUsage().heapUsed);
  const growth = (use) => {
    const before = heap();
    for (let i = 0; i < 40_000; i++) use(String(i).padEnd(100, 'x'));
    return heap() - before;
  };
  console.log(JSON.stringify([growth(measureText), growth((text) => wrapText(text, 200, 'truncate'))]));
`;

/** Prints rows of styled characters, next to each other and in boxes that cut them. */
const PICTURE = `
  import { Box, renderToString, Text } from 'ink';
  import { createElement as h } from 'react';
  const range = (from, to) => Array.from({ length: to - from }, (_, at) => String.fromCodePoint(from + at));
  const texts = [...range(0x20, 0x100), ...range(0x2020, 0x2030), ...range(0x2190, 0x21a0), ...range(0x2500, 0x2600), '製', 'e\\u0301', '🇩🇪', '▲\\ufe0f'];
  const styles = [{}, { bold: true }, { dimColor: true, color: 'red' }, { inverse: true }, { inverse: true }];
  const word = (text, at) => h(Text, { key: at, ...styles[at % styles.length] }, text);
  const row = (text, at) => h(Box, { key: at },
    h(Box, { width: 8 }, h(Text, { wrap: 'truncate' }, word(text + text, at), word('a' + text, at + 1), word(text, at + 3))),
    word(text, at + 2), word('|', at + 3));
  console.log(JSON.stringify(renderToString(h(Box, { flexDirection: 'column' }, texts.map(row)), { columns: 20 })));
`;

async function outputOf<T>(contents: string, isPatched: boolean): Promise<T> {
  const { inkPatches } = (await import(PLUGIN)) as { inkPatches: Plugin };
  const folder = mkdtempSync(join(tmpdir(), 'kv-ink-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const outfile = join(folder, 'program.mjs');
  await build({
    ...{ stdin: { contents, resolveDir: process.cwd() }, outfile, bundle: true },
    ...({ format: 'esm', platform: 'node' } as const),
    // Ink loads its developer tools only on request, and React needs `require`.
    alias: { 'react-devtools-core': 'node:util' },
    banner: { js: 'const require = (await import("node:module")).createRequire(import.meta.url);' },
    plugins: isPatched ? [inkPatches] : [],
  });
  const options = { env: { FORCE_COLOR: '1', NODE_ENV: 'production' } };
  const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', outfile], options);
  return JSON.parse(stdout) as T;
}

it("Ink's caches are bounded, because a dashboard shows new figures for days", async () => {
  // Each keeps up to twice 4,096 entries. Without a bound, it would take over 4 MiB.
  for (const bytes of await outputOf<number[]>(GROWTH, true)) expect(bytes).toBeLessThan(3 * MIB);
});

it('the patches do not change what Ink draws', async () => {
  const picture = await outputOf<string>(PICTURE, false);
  expect(picture).toContain('\x1b[7m');
  expect(await outputOf(PICTURE, true)).toBe(picture);
});
