import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../../src/cli/connect.js';
import type { KvClient } from '../../../src/client/client.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { Prng } from '../../../src/stdx/prng.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

let stage: Stage;

beforeAll(() => {
  stage = new Stage();
});
afterAll(async () => {
  await stage.clear();
});

it('a killed node with 4 KiB of zeros in a table rebuilds its index without losing data', async () => {
  const node = await startNode(stage, 'n1', ['--init']);
  const client = clientOf(node);
  const prng = Prng.named('damaged table');
  const values = Array.from({ length: 500 }, () =>
    Uint8Array.from({ length: 100 + prng.int(900) }, () => prng.int(256)),
  );
  await Promise.all(values.map((value, i) => client.put(utf8Encode(`k${i}`), value)));
  client.close();
  const flush = await stage.command(['storage', 'flush', '-e', node.ready.listen]);
  expect(flush.code).toBe(0);
  await node.process.kill();
  const folder = join(stage.dir, 'n1', SHARD_FOLDER);
  for (const name of readdirSync(folder)) {
    if (!name.endsWith('.ldb')) continue;
    const bytes = readFileSync(join(folder, name));
    bytes.subarray(40_960, 45_056).fill(0);
    writeFileSync(join(folder, name), bytes);
  }

  const again = await startNode(stage, 'n1');
  const reported = await again.process.line(/the index is damaged; rebuilding its damaged part/);
  expect(reported).toMatch(/The file shard-0\/\d+\.ldb has a damaged block at byte \d+/);
  const reader = clientOf(again);
  const found = await Promise.all(values.map((_, i) => reader.get(utf8Encode(`k${i}`))));
  expect(found.map(({ value }) => value)).toEqual(values);
  reader.close();
});

function clientOf(node: RealNode): KvClient {
  return connect({ endpoints: [node.client], dialTimeoutMs: undefined, timeoutMs: undefined });
}
