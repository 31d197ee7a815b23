import { Parser } from '@oclif/core';
import { expect, it } from 'vitest';
import { AUDIT_FLAGS, auditFilter } from '../../../../src/cli/security/audit-flags.js';

async function filterOf(line: string, kind?: string): Promise<ReturnType<typeof auditFilter>> {
  const { flags } = await Parser.parse(line.split(' '), { flags: AUDIT_FLAGS });
  return auditFilter({ ...flags, kind, severity: 'info' }, 0);
}

it.each([
  ['--action user', { data: false }],
  ['--action data.put', { data: true }],
  ['--for-key k', { data: true }],
  ['--data --outcome refused', { data: false, action: 'data' }],
])('kv events --audit %s reads the log that has such records', async (line, filter) => {
  expect(await filterOf(`--audit ${line}`)).toMatchObject(filter);
});

it('kv events refuses a filter that it would ignore', async () => {
  await expect(filterOf('--by ana')).rejects.toThrow('add --audit');
  await expect(filterOf('--audit', 'gossip')).rejects.toThrow('use --action');
});
