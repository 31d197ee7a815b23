import { readdirSync } from 'node:fs';

/** Lists every test file, by its path from the project's root. */
export function testFiles(): readonly string[] {
  return readdirSync(new URL('../test', import.meta.url), { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.test\.tsx?$/.test(file))
    .map((file) => `test/${file}`)
    .sort();
}
