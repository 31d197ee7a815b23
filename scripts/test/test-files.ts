import { readdirSync, readFileSync } from 'node:fs';

/** Lists every test file, by its path from the project's root. */
export function testFiles(): readonly string[] {
  return readdirSync(new URL('../../test', import.meta.url), { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.test\.tsx?$/.test(file))
    .map((file) => `test/${file}`)
    .sort();
}

/** Reads the time that each slow test file adds to a run. */
export function recordedSeconds(): ReadonlyMap<string, number> {
  const table = readFileSync(new URL('../../.ci/seconds.tsv', import.meta.url), 'utf8');
  const rows = table
    .trim()
    .split('\n')
    .map((line) => line.split('\t'));
  return new Map(rows.map(([seconds, file = '']) => [file, Number(seconds)]));
}
