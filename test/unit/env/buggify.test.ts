import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { BUGGIFY_POINTS } from '../../../src/env/buggify.js';

const source = fileURLToPath(new URL('../../../src', import.meta.url));

it('every buggify point is used in exactly one place', async () => {
  const requests: string[] = [];
  for (const path of await readdir(source, { recursive: true }))
    if (path.endsWith('.ts')) {
      const text = await readFile(join(source, path), 'utf8');
      for (const match of text.matchAll(/(?<=buggify\(')[^']+(?='\))/g)) requests.push(match[0]);
    }

  expect(requests.sort()).toEqual(Object.keys(BUGGIFY_POINTS).sort());
});
