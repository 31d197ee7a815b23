import { runInThisContext } from 'node:vm';
import { expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import { parseDuration } from '../../../src/stdx/duration.js';
import { defined } from '../../support/defined.js';
import { blocksOf } from '../../support/docs/pages.js';
import { ScanCluster } from '../../support/scan/scan-cluster.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';

const MINUTE_MS = 60_000;

/** Runs a recipe's function from the manual on a simulated cluster, whose time can pass quickly. */
async function recipe(anchor: string, name: string) {
  const [setUp, program] = blocksOf('docs/reference/client.md')
    .filter(({ section }) => section.endsWith(`#${anchor}`))
    .map(({ code }) => code);
  const ttl = /--default-ttl (\S+)/.exec(defined(setUp))?.[1];
  const spec: Partial<NamespaceSpec> = ttl ? { defaultTtlMs: defined(parseDuration(ttl)) } : {};
  const cluster = await ScanCluster.of(1);
  const { namespace } = await cluster.addNamespace(spec);
  const kv = cluster.client('app', { endpoints: [clientAddressOf('n1')], namespace }).client;
  const source = defined(/await connect\(.*?\);\n(.*?\n}\n)/s.exec(defined(program))?.[1]);
  const make = runInThisContext(`(kv, KvError) => { ${source} return ${name}; }`) as (
    ...parts: unknown[]
  ) => (key: string) => Promise<unknown>;
  return { cluster, kv, call: make(kv, KvError) };
}

it('each request extends a session, and none brings back a deleted one', async () => {
  const { cluster, kv, call } = await recipe('a-session-that-each-request-extends', 'sessionOf');
  await cluster.run(kv.put('s', '7', { ttlMs: 10_000 }));
  expect(await cluster.run(Promise.all([call('s'), call('s')]))).toEqual([7, 7]);
  const first = defined((await cluster.run(kv.get('s'))).expiresAtMs);
  await cluster.scheduler.advance(20_000);
  expect(await cluster.run(call('s'))).toBe(7);
  expect((await cluster.run(kv.get('s'))).expiresAtMs).toBeGreaterThanOrEqual(first + 20_000);

  const read = kv.get.bind(kv);
  kv.get = async (key) => {
    const session = await read(key);
    await kv.delete(key);
    return session;
  };
  await cluster.run(call('s'));
  expect((await cluster.run(read('s'))).found).toBe(false);
});

it("a rate limiter's window ends although requests keep coming", async () => {
  const { cluster, call } = await recipe('a-rate-limiter-with-a-fixed-window', 'isAllowed');
  const answers: unknown[] = [];
  for (let request = 0; request < 7; request++) {
    answers.push(await cluster.run(call('ada')));
    await cluster.scheduler.advance(0.27 * MINUTE_MS);
  }
  expect(answers).toEqual([true, true, false, false, true, true, false]);
});
