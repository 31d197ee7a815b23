import { describe, expect, it } from 'vitest';
import { renderMetricsDocs } from '../../../scripts/generate/gen-metrics-docs.mjs';
import { PAGES, textOf } from '../../support/docs/pages.js';

const page = textOf('docs/reference/metrics.md');

describe('docs/reference/metrics.md', () => {
  it('matches the sources', async () => {
    expect(page, 'the page is stale; run `npm run gen:docs`').toBe(await renderMetricsDocs(page));
  });

  it('lists every metric that the documentation names', () => {
    const listed = new Set(page.split('## All metrics')[1]?.match(/(?<=^\| `)kv_\w+/gm));
    const named = PAGES.flatMap((one) => textOf(one).match(/(?<=`)kv_\w+(?=[`{])/g) ?? []);
    // `kv import` adds the column `kv_rejected` to its file of rejected rows.
    expect(named.filter((name) => !listed.has(name) && name !== 'kv_rejected')).toEqual([]);
  });
});
