import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { EXIT } from '../../../src/cli/errors/exit-codes.js';
import { nextCommands } from '../../../src/cli/errors/next-commands.js';
import { ALERTS, type AlertCode, type AlertRow } from '../../../src/core/alert-codes.js';
import { CONSISTENCY_LEVELS } from '../../../src/core/consistency-level.js';
import { ERRORS, type ErrorCode, type ErrorRow } from '../../../src/core/errors.js';

const page = readFileSync(new URL('../../../docs/reference/errors.md', import.meta.url), 'utf8');
const rows = Object.entries(ERRORS) as [ErrorCode, ErrorRow][]; // Object.entries loses the key type

/** The suggested commands for a code, formatted as on the page. */
function commandsOf(code: ErrorCode | AlertCode): string {
  const commands = nextCommands(code).map((command) => `\`${command}\``);
  return commands.length === 0 ? '' : ` Try ${commands.join(', ')}.`;
}

/** The section for one code, one line per paragraph. */
function sectionOf(code: string): readonly string[] {
  const section = page.split(/^### /m).find((text) => text.startsWith(`${code}\n`)) ?? '';
  return section
    .split('\n\n')
    .map((paragraph) => paragraph.trim().replaceAll('\n', ' '))
    .filter((paragraph) => paragraph !== '');
}

describe('docs/reference/errors.md', () => {
  it('has exactly one section per error code, in table order', () => {
    const titles = [...page.matchAll(/^### (.*)$/gm)].map((match) => match[1]);

    expect(titles).toEqual(rows.map(([code]) => code));
  });

  it.each(rows)('matches the table for %s', (code, row) => {
    const retry = row.retryable ? 'retryable' : 'not retryable';

    expect(sectionOf(code)).toEqual([
      code,
      `exit ${row.exit} · ${retry} · gRPC ${row.grpc}`,
      row.means,
      `Next: ${row.next}${commandsOf(code)}`,
    ]);
  });

  it('offers every consistency level in place of an unknown one', () => {
    expect(ERRORS.KV_LEVEL_UNKNOWN.next).toContain(CONSISTENCY_LEVELS.join(' '));
  });

  it('explains every exit code', () => {
    const explained = [...page.matchAll(/^\| (\d+) +\|/gm)].map((match) => Number(match[1]));
    const used = new Set([...rows.map(([, row]) => row.exit), ...Object.values(EXIT)]);

    expect(explained).toEqual([...used].sort((a, b) => a - b));
  });

  it('names the commands whose exit code reports a result, not an error', () => {
    const row = (exit: number): string =>
      page.split('\n').find((line) => line.startsWith(`| ${exit} `)) ?? '';

    expect(row(EXIT.cancelled)).toContain('a plan that was followed was cancelled');
    expect(row(EXIT.ruleBroken)).toContain('`sim run` broke a rule');
    expect(row(EXIT.damaged)).toContain('`storage verify`: something differs');
  });

  it('has a row that matches the table for every alert and warning', () => {
    const cells = [...page.matchAll(/^\| `(KV_\w+)` +\|([^|]*)\|([^|]*)\|$/gm)];
    const reported = cells.map(([, code, means = '', next = '']) => [
      code,
      means.trim(),
      next.trim(),
    ]);
    const alerts = Object.entries(ALERTS) as [AlertCode, AlertRow][]; // Object.entries loses the key type

    expect(reported).toEqual(
      alerts.map(([code, { means, next }]) => [code, means, next + commandsOf(code)]),
    );
  });
});
