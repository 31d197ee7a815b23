import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { renderCliDocs } from '../../../scripts/gen-cli-docs.mjs';

const read = (path: string): string =>
  readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
const page = read('docs/cli.md');

describe('docs/cli.md', () => {
  it('matches the manifest', async () => {
    const rendered = await renderCliDocs(JSON.parse(read('oclif.manifest.json')));
    expect(page, 'the page is stale; run `npm run gen:docs`').toBe(rendered);
  });

  it.each(['nodes to try, in order', 'output format;'])(
    'lists the common flag "%s" once',
    (summary) => {
      expect(page.split('\n').filter((line) => line.includes(`| ${summary}`))).toHaveLength(1);
    },
  );

  it('contains no hidden commands or unexpanded templates', () => {
    expect(page).not.toMatch(/kv dev supervise|<%/);
  });
});
