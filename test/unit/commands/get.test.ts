import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ClientConnection } from '../../../src/client/transport.js';
import Get from '../../../src/commands/get.js';
import { runCommand } from '../../support/cli/run-command.js';

let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'kv-saved-'));
});

afterAll(async () => {
  await rm(folder, { recursive: true });
});

const holder: Partial<ClientConnection> = {
  operate: (_request, _remainingMs, done) => {
    done({
      ...{ kind: 'read', found: true, value: Uint8Array.from([255, 0, 10]), coordinator: 'n1' },
      ...{ version: undefined, expiresAtMs: undefined, tookMs: 1, trace: undefined },
    });
  },
};

it.each([
  [[], Buffer.from([255, 0, 10])],
  [['--hex'], Buffer.from('ff000a')],
])('kv get --out writes the value in the requested format: %j', async (flags, bytes) => {
  const out = join(folder, 'value');
  const run = await runCommand(Get, ['k', '--out', out, ...flags], { nodes: holder });
  expect(run).toEqual({ stdout: '', stderr: '', exit: undefined });
  expect(await readFile(out)).toEqual(bytes);
});
