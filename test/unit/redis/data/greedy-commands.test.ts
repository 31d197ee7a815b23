import { beforeAll, describe, expect, it } from 'vitest';
import { DataCommands } from '../../../../src/redis/data/data-commands.js';
import { KeyDraft, NEVER } from '../../../../src/redis/data/key-draft.js';
import { callFromScript } from '../../../../src/redis/data/script-call.js';
import { isErrorReply } from '../../../../src/redis/reply.js';
import { MetricsRecorder } from '../../../../src/sim/recorders.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { BootedCluster } from '../../../support/cluster/booted-cluster.js';
import { overriding } from '../../../support/overriding.js';
import { addNamespace, DataStage, StageClient } from '../../../support/redis/data-stage.js';

const LARGE = 'v'.repeat(1_000_000);

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
  await addNamespace(cluster, { name: 'redis' });
});

function repeated(count: number, text: string): string[] {
  return Array.from({ length: count }, () => text);
}

describe('a command that names one large value many times', () => {
  it('fails', async () => {
    const client = new DataStage(cluster).connect();
    await client.pipeline(['SET', 's', LARGE], ['HSET', 'h', 's', LARGE]);
    const names = repeated(5_000, 's');
    const refusal: unknown = expect.stringContaining('a reply can have at most 64');
    const replies = await client.pipeline(['MGET', ...names], ['HMGET', 'h', ...names]);
    expect(replies).toEqual([refusal, refusal]);
  });

  it('fails in a script, before the reply is copied for Lua', () => {
    const entries = new Map([['s', { stored: utf8Encode(LARGE), expiry: NEVER }]]);
    const draft = new KeyDraft({
      nowMs: 0,
      defaultTtlMs: undefined,
      entries,
    });
    const args = ['mget', ...repeated(5_000, 's')].map((word) => utf8Encode(word));
    expect(isErrorReply(callFromScript(draft, args, { isReadOnly: true }))).toBe(true);
  });
});

describe('a transaction of slow commands on small values', () => {
  it.each(['on keys', 'without keys'])('lets others run between commands %s', async (kind) => {
    const real = cluster.at('n1').process;
    let busyMs = 0;
    let pauses = 0;
    // Each look at this clock finds that a millisecond has passed.
    const clock = overriding(real, {
      monotonicMs: () => real.monotonicMs() + busyMs++,
      after: (delayMs, run) => {
        if (delayMs === 0) pauses += 1;
        return real.after(delayMs, run);
      },
    });
    const parts = { clock, random: cluster.random, timeoutMs: 2_500, isUnordered: false };
    const session = new DataCommands({ ...parts, metrics: new MetricsRecorder() }).openSession();
    const client = new StageClient(new DataStage(cluster), session, 'redis');
    await client.call('MULTI');
    if (kind === 'on keys') await client.pipeline(...repeated(200, 'HSCAN none 0 MATCH *?'));
    else for (let i = 0; i < 200; i++) session.queue(() => i);
    expect(await client.call('EXEC')).toHaveLength(200);
    expect(pauses).toBeGreaterThan(10);
  });
});
