import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build, type Plugin } from 'esbuild';
import { expect, it, onTestFinished } from 'vitest';

const PLUGIN = new URL('../../../scripts/ink-caches.mjs', import.meta.url).href;
const MIB = 1024 ** 2;

/** Prints how much the heap grows while each cache gets 40,000 new texts of 100 bytes. */
const PROGRAM = `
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

async function growthWith(plugins: Plugin[]): Promise<readonly number[]> {
  const folder = mkdtempSync(join(tmpdir(), 'kv-ink-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const outfile = join(folder, 'program.mjs');
  const stdin = { contents: PROGRAM, resolveDir: process.cwd() };
  await build({ stdin, outfile, bundle: true, format: 'esm', platform: 'node', plugins });
  const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', outfile]);
  return JSON.parse(stdout) as number[];
}

it("Ink's caches still grow without a bound; if not, delete scripts/ink-caches.mjs", async () => {
  for (const bytes of await growthWith([])) expect(bytes).toBeGreaterThan(4 * MIB);
});

it("the dashboard's bundle bounds them", async () => {
  const { boundedInkCaches } = (await import(PLUGIN)) as { boundedInkCaches: Plugin };
  for (const bytes of await growthWith([boundedInkCaches])) expect(bytes).toBeLessThan(2 * MIB);
  expect(readFileSync('dist/tui/main.mjs', 'utf8')).toMatch(/\.size>=4096&&cache\w*\.clear\(\)/);
});
