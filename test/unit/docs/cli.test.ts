import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { renderCliDocs } from '../../../scripts/generate/gen-cli-docs.mjs';

const read = (path: string): string =>
  readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
const page = read('docs/reference/cli.md');

describe('docs/reference/cli.md', () => {
  it('matches the manifest', async () => {
    const rendered = await renderCliDocs(JSON.parse(read('oclif.manifest.json')));
    expect(page, 'the page is stale; run `npm run gen:docs`').toBe(rendered);
  });

  it('describes each flag once', () => {
    const rows: string[] = page.replace(/ +/g, ' ').match(/^\| `-.*/gm) ?? [];
    expect(rows.length).toBeGreaterThan(100);
    expect(rows.filter((row, at) => rows.indexOf(row) < at)).toEqual([]);
  });

  it('contains no hidden commands or unexpanded templates', () => {
    expect(page).not.toMatch(/kv dev supervise|kv repair list|<%/);
  });
});
