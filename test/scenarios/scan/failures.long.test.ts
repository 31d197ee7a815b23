import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { loseStore } from '../../../src/sim/faults/data-loss.js';
import { keysOf, ScanCluster } from '../../support/scan/scan-cluster.js';

const KEYS = keysOf(20);

async function filled(size: number, valueBytes = 1): Promise<ScanCluster> {
  const cluster = await ScanCluster.of(size, 1);
  await cluster.fill(KEYS, 'v'.repeat(valueBytes));
  return cluster;
}

function flip(record: Uint8Array): Uint8Array {
  record[record.length - 5]! ^= 1;
  return record;
}

describe('a running scan', () => {
  it.each<[string, (cluster: ScanCluster) => void]>([
    ['its coordinator dies', (cluster) => cluster.kill('n1')],
    ['its coordinator is cut off', (cluster) => cluster.isolate('n1')],
    ['its coordinator is drained', (cluster) => cluster.at('n1').node.admin.drain(true)],
    ['a replica falls silent', (cluster) => cluster.isolate(cluster.sent.at(-1)?.by ?? '')],
  ])('returns each key once when %s', async (_what, disturb) => {
    const cluster = await filled(3);
    const seen: string[] = [];
    const scan = async (): Promise<void> => {
      for await (const entry of cluster.via('n1', 'n2').scan({ pageSize: 2 }))
        if (seen.push(entry.keyText()) === 5) disturb(cluster);
    };
    await cluster.run(scan());
    expect(seen).toEqual(KEYS);
  });

  it('waits only briefly, and once, for a replica that is paused', async () => {
    const cluster = await filled(3);
    await cluster.keys('n1');
    cluster.at(cluster.sent.at(-1)?.by ?? '').process.pause();
    const startMs = cluster.scheduler.nowMs();
    expect(await cluster.keys('n1', { pageSize: 2 })).toEqual(KEYS);
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(150);
    expect(cluster.at('n1').metrics.value('kv_coordinator_hedges_won_total')).toBe(1);
  });

  it.each(['KV_UNAVAILABLE', 'KV_CANCELLED', 'KV_UNREACHABLE'])(
    'can be resumed after %s',
    async (code) => {
      const cluster = await filled(2);
      const [client, stop] = [cluster.via('n1'), new AbortController()];
      const scan = client.scan({ signal: stop.signal });
      const seen: string[] = [];
      const read = async (): Promise<void> => {
        for await (const entry of scan) {
          if (seen.push(entry.keyText()) !== 1) continue;
          if (code === 'KV_UNAVAILABLE') cluster.kill('n2');
          else if (code === 'KV_CANCELLED') stop.abort();
          else await client.close();
        }
      };
      expect(await cluster.failure(read())).toMatchObject({ code });
      expect([
        ...seen,
        ...(await cluster.keys('n1', { level: 'one', cursor: scan.cursor })),
      ]).toEqual(KEYS);
    },
  );
});

describe('a scan that has delivered nothing', () => {
  it('has a cursor, so a resuming loop outlasts a failed first page', async () => {
    const cluster = await filled(2);
    cluster.kill('n2');
    const seen: string[] = [];
    const levels = ['all', 'all', 'one'];
    let cursor: string | undefined;
    do {
      const scan = cluster.via('n1').scan({ cursor, level: levels.shift() });
      const read = async (): Promise<void> => {
        for await (const entry of scan) seen.push(entry.keyText());
      };
      await cluster.run(read().catch(expected));
      cursor = scan.cursor;
    } while (cursor);
    expect(seen).toEqual(KEYS);
  });

  it('keeps its cursor when a count fails halfway, because that count is lost', async () => {
    const cluster = await filled(2);
    const scan = cluster.via('n1').scan({ pageSize: 1 });
    const before = scan.cursor;
    const counting = scan.count();
    const sent = cluster.sent.length;
    await cluster.until(() => cluster.sent.length > sent + 5, 60_000);
    cluster.kill('n2');
    await cluster.failure(counting);
    expect(scan.cursor).toBe(before);
  });
});

describe('a scan never takes damage for absence', () => {
  it.each([1, 2_000])(
    'it reads around corrupt values of %i bytes, and heals them',
    async (bytes) => {
      const cluster = await filled(3, bytes);
      for (const [at, name] of ['n1', 'n2', 'n3'].entries())
        cluster.damage(name, KEYS[at + 3]!, flip);
      for (const level of ['one', 'quorum', 'all'])
        expect(await cluster.keys('n1', { level })).toEqual(KEYS);
    },
  );

  it('it names a key whose only copy is corrupt', async () => {
    const cluster = await filled(1);
    cluster.damage('n1', 'k7', flip);
    await expect(cluster.keys('n1')).rejects.toThrow('the record of "k7" is corrupt');
  });

  it.each([{}, { tag: 'k7' }])('it reads around a damaged block: %j', async (filter) => {
    const cluster = await filled(3);
    cluster.failReads('n1', 'k7');
    const scan = cluster.via('n1', 'n2').scan({ level: 'one', prefix: 'k7', ...filter });
    expect(await cluster.run(scan.count())).toBe(1);
  });

  it('it does not count a replica that is recovering from a lost disk', async () => {
    const cluster = await filled(3);
    cluster.kill('n2');
    loseStore(cluster.machine('n2').disk);
    cluster.startOptions = { ...cluster.startOptions, acceptLoss: true };
    await cluster.start('n2');
    expect(await cluster.keys('n2', { level: 'one' })).toEqual(KEYS);
  });
});
