import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { finish } from '../support/processes/installed-kv.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { endpointOf } from '../support/processes/real-node.js';
import { startRouter } from '../support/processes/real-router.js';
import { Stage } from '../support/processes/stage.js';
import { ROOT } from '../support/processes/staged-process.js';
import { RawClient } from './raw-client.js';
import { tool } from './tools.js';

const LISTEN = ['--redis-listen', '127.0.0.1:0'];
const stage = new Stage();
let node: RawClient;
let routerPort: number;

beforeAll(async () => {
  const cluster = await RealCluster.start(stage, 1, LISTEN);
  node = await RawClient.connect(endpointOf(cluster.node('n1').ready.redis ?? '').port);
  // A router cannot create the namespace.
  await node.pipeline([['SET', 'first', '1']]);
  const router = await startRouter(stage, 'r1', ['--join', cluster.endpoints(), ...LISTEN]);
  routerPort = endpointOf(router.ready.redis ?? '').port;
});

afterAll(async () => {
  node.close();
  await stage.clear();
});

it('redis-py runs its default pipelines on any keys, through a router', async () => {
  const program = join(ROOT, 'test/redis/clients/redis_py_pipelines.py');
  const { stdout, stderr } = await finish(stage, [tool('python'), program, `${routerPort}`]);
  expect(stdout.split('\n'), stderr).toEqual([
    '[true, 1, 1, "100"]',
    '[[40, 60], []]',
    '[true, 500]',
    '',
  ]);
});

/** Spring Boot 3.4 with Spring Security sends these through Lettuce 6.4. Java would take too long to start. */
it('Spring Session gives a session a new id at login, and deletes it at logout', async () => {
  const [before, after] = ['spring:session:sessions:ee7e6e32', 'spring:session:sessions:694cf6e7'];
  const serialized = '\xac\xed\x00\x05t\x00\x04user';
  const context = 'sessionAttr:SPRING_SECURITY_CONTEXT';
  const expiry = `${Date.now() + 1_800_000}`;
  const fields = ['%', '$creationTime', `$${serialized}`, `$${context}`, `$${serialized}`];
  await node.pipeline([['HELLO', '3']]);
  for (const [command, reply] of [
    [['CLIENT', 'SETINFO', 'lib-name', 'Lettuce'], '+OK'],
    [['HMSET', before, 'creationTime', serialized], '+OK'],
    [['PEXPIREAT', before, expiry], ':1'],
    [['EXISTS', before], ':1'],
    [['RENAME', before, after], '+OK'],
    [['HMSET', after, context, serialized], '+OK'],
    [['PEXPIREAT', after, expiry], ':1'],
    [['HGETALL', before], ['%']],
    [['HGETALL', after], fields],
    [['DEL', after], ':1'],
    [['HGETALL', after], ['%']],
  ] as const)
    expect(await node.pipeline([command])).toEqual([reply]);
});
