import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { callSupervisor, serveControl } from '../../../src/cli/dev/control-socket.js';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'kv-dev-'));
});

afterEach(() => {
  rmSync(folder, { recursive: true, force: true });
});

it('waiting for the local cluster to grow can be aborted', async () => {
  const path = join(folder, 'control.sock');
  const waiting = new AbortController();
  const server = await serveControl(path, () => {
    waiting.abort();
    return new Promise(() => undefined);
  });
  const closed = once(server, 'close');
  expect(await callSupervisor(path, { op: 'grow', nodes: 5 }, waiting.signal)).toBeUndefined();
  // No connection is left that would keep a process alive.
  server.close();
  await closed;
});
