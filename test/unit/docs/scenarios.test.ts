import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { blocksOf } from '../../support/docs/pages.js';

const ROOT = new URL('../../../', import.meta.url);
const PAGE = readFileSync(new URL('docs/internals/scenarios.md', ROOT), 'utf8');

/**
 * For each row of the table under `heading`, the code spans in its first column and its last
 * column.
 */
function rowsUnder(
  heading: string,
): readonly (readonly [forms: readonly string[], last: string])[] {
  const section = PAGE.split(`## ${heading}\n`)[1]?.split('\n## ')[0] ?? '';
  const rows = section.split('\n').filter((line) => line.startsWith('| `'));
  return rows.map((row) => {
    const cells = row.split(/(?<!\\)\|/).map((cell) => cell.trim().replaceAll('\\|', '|'));
    const forms = [...(cells[1] ?? '').matchAll(/`([^`]+)`/g)].map((match) => match[1] ?? '');
    return [forms, cells.at(-2) ?? ''] as const;
  });
}

/** Fills in the placeholders of a documented form. */
function lineOf(form: string): string {
  return form
    .replace('MACHINES | MACHINES', 'n1,c1 | n2')
    .replace('MACHINES', 'n1,c2')
    .replace('NODES', 'n1,n2')
    .replace('LINKS', 'n1->n2,n2->n3')
    .replace(/\bD\b/, '20s');
}

describe('docs/internals/scenarios.md', () => {
  const [example = '', refusal = ''] = blocksOf('docs/internals/scenarios.md')
    .filter(({ section }) => section.endsWith('#scenario-files'))
    .map(({ code }) => code);

  it('has a valid example', () => {
    expect(parseScenario(example)).toMatchObject({ name: 'cut-and-restart', nodes: 5, minutes: 4 });
  });

  it('shows the actual error for an invalid line', () => {
    const refused = (): unknown => parseScenario(`${'\n'.repeat(8)}at 1s rot n9`);
    const line = refusal.trim().replace('Error: cut-and-restart.txt: ', '');
    expect(refused).toThrow(new KvError('KV_USAGE', line));
  });

  it('lists exactly the supported faults', () => {
    const forms = rowsUnder('Faults').flatMap(([some]) => some.slice(0, 2));
    const lines = forms.filter((form) => !/^[-+]/.test(form)).map(lineOf);
    const kinds = lines.map((line) => parseScenario(`at 1s ${line}`).faults[0]?.fault.kind);
    expect(new Set(kinds).size).toBe(23);
    const verbs = [...new Set(lines.map((line) => line.split(' ')[0]))];
    const refused = (): unknown => parseScenario('at 1s explode n1');
    expect(refused).toThrow(`expected a fault: ${verbs.join(', ')}`);
  });

  it('lists the actual defaults', () => {
    const scenario: Record<string, unknown> = { ...parseScenario('') };
    scenario.graceMs ??= 'set by the seed';
    scenario.hosts ??= 'one for each node';
    scenario.racks ??= 1;
    scenario.dcs ??= 1;
    const named: Record<string, string> = { about: 'description', grace: 'graceMs' };
    for (const [[form = ''], byDefault] of rowsUnder('Settings')) {
      const setting = form.split(' ')[0] ?? '';
      const shown = byDefault.replaceAll('`', '').replace('empty', '');
      expect(String(scenario[named[setting] ?? setting])).toBe(shown);
    }
  });
});
