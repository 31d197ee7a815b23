import { afterEach, beforeEach, expect, it } from 'vitest';
import { startNode } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

let stage: WarmStage;

beforeEach(() => {
  stage = new WarmStage();
});

afterEach(async () => {
  await stage.clear();
});

it('a node below its disk reserve serves reads, rejects writes with exit code 75 and reports the condition', async () => {
  const first = await startNode(stage, 'n1', ['--init']);
  const endpoint = ['-e', first.ready.listen];
  expect((await stage.command(['put', 'k', 'v', ...endpoint])).code).toBe(0);
  first.process.signal('SIGTERM');
  await first.process.ended;

  // No disk is this large, so the node treats its disk as full.
  const full = await startNode(stage, 'n1', ['--disk-reserve', '1000PiB']);
  const at = ['-e', full.ready.listen];
  const refused = await stage.json(['put', 'k', 'w', ...at]);
  expect(refused.code).toBe(75);
  expect(refused.document).toMatchObject({ error: { code: 'KV_DISK_FULL', retryable: true } });
  const read = await stage.command(['get', 'k', ...at]);
  expect(read.stdout.trim()).toBe('v');

  const ready = await fetch(`http://${full.ready.http}/readyz`);
  expect(ready.status).toBe(200);
  const metrics = await (await fetch(`http://${full.ready.http}/metrics`)).text();
  expect(metrics).toMatch(/^kv_disk_full 1$/m);
  const status = await stage.command(['status', ...at]);
  expect(status.stdout).toMatch(/^kv  CRITICAL: writes refused /);
  expect(status.stdout).toMatch(/^ranges .* refuse writes {3}reads OK$/m);
  expect(status.stdout).toMatch(/--disk-reserve\s+is\s+\d/);
});
