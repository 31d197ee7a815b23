import { afterAll, expect, it } from 'vitest';
import { textOf } from '../../support/docs/pages.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();

afterAll(async () => {
  await stage.clear();
});

/** Writes each metric that has samples as a row of the page. */
function rowsOf(exposition: string): readonly string[] {
  const family = /^# HELP (kv_\w+) (.*)\n# TYPE \1 (\w+)\n\1\w*(?:\{(.*)\})? /gm;
  return [...exposition.matchAll(family)].map(([, name = '', help = '', type = '', pairs = '']) => {
    const labels = pairs.match(/\b(?!le=)\w+(?==")/g) ?? [];
    const braces = labels.length > 0 ? `{${labels.join(',')}}` : '';
    return `| \`${name}${braces}\` | ${type} | ${help} |`;
  });
}

it('a node exports its metrics with the types, labels and help texts of docs/reference/metrics.md', async () => {
  const { ready } = await startNode(stage, 'n1', ['--init']);
  await stage.command(['put', 'k', 'v', '-e', ready.listen]);
  const response = await fetch(`http://${ready.http}/metrics`);
  const rows = rowsOf(await response.text());
  const page = textOf('docs/reference/metrics.md').replace(/ +/g, ' ');
  expect(rows.length).toBeGreaterThan(100);
  expect(rows.filter((row) => !page.includes(row))).toEqual([]);
});
