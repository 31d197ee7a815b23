import { beforeAll, describe, expect, it } from 'vitest';
import type { ScanOptions } from '../../../src/client/scan.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { collect, ScanCluster } from '../../support/scan/scan-cluster.js';

/** Some keys are prefixes of others, also with only a zero byte between them. */
const KEYS = ['', 'a', 'b', 'c', 'd', 'e']
  .flatMap((first) => ['', '\0', '\0\0', 'a', 'b', 'c'].map((rest) => `{t}${first}${rest}`))
  .filter((key, at, all) => all.indexOf(key) === at)
  .sort();
const REVERSE = { tag: 't', reverse: true };

it.each(['lww', 'siblings', 'serial'] as const)(
  'in mode %s, a reverse scan equals the model while nodes miss writes, crash and join',
  async (mode) => {
    const cluster = await ScanCluster.of(3);
    const defaultLevel = mode === 'serial' ? mode : 'quorum';
    const where = await cluster.addNamespace({ mode, defaultLevel });
    const random = new SeededRandom(1);
    const pick = <T>(items: readonly T[]): T => items[random.nextU32() % items.length]!;
    const kv = cluster.via('n1');
    const model = new Map<string, string>();
    const change = async (deaf: string | undefined): Promise<void> => {
      cluster.deaf = deaf;
      for (let i = 0; i < 40; i++) {
        const [key, value] = [pick(KEYS), String(random.nextU32()).repeat(pick([1, 1, 80]))];
        const read = mode === 'siblings' ? await cluster.run(kv.get(key, where)) : undefined;
        const options = read === undefined ? where : { context: read.context, ...where };
        const isDelete = model.has(key) && pick([true, false]);
        await cluster.run(isDelete ? kv.delete(key, options) : kv.put(key, value, options));
        if (isDelete) model.delete(key);
        else model.set(key, value);
      }
      cluster.deaf = undefined;
    };
    /** Reads a few entries at a time, each through another node. */
    const inParts = async (options: ScanOptions): Promise<string[][]> => {
      const seen: string[][] = [];
      let cursor: string | undefined;
      do {
        const paging = { cursor, pageSize: pick([1, 3, 50]), limit: pick([2, 7, Infinity]) };
        const scan = cluster.via(pick(['n1', 'n3'])).scan({ ...paging, ...options, ...where });
        const count = seen.length + pick([2, 5, Infinity]);
        const take = async (): Promise<void> => {
          for await (const entry of scan)
            if (seen.push([entry.keyText(), entry.text()]) === count) break;
        };
        await cluster.run(take());
        cursor = scan.cursor;
      } while (cursor !== undefined);
      return seen;
    };
    for (const disturb of [
      () => change('n2'),
      () => change('n3'),
      async () => cluster.kill('n2'),
      () => change(undefined),
      () => cluster.start('n2'),
      () => cluster.join('n4'),
      () => cluster.change('n1', { action: 'commit' }),
      () => cluster.stepped('n1', 'write-both'),
      () => cluster.stepped('n1', 'read-new'),
      () => cluster.planEnds(),
    ]) {
      await disturb();
      const live = [...model].sort(([a], [b]) => (a < b ? 1 : -1));
      expect(await inParts(REVERSE)).toEqual(live);
      const [from = '', to = ''] = [pick(KEYS), pick(KEYS)].sort();
      expect(await inParts({ from, to, reverse: true })).toEqual(
        live.filter(([key]) => key >= from && key < to),
      );
      const prefix = pick(KEYS).slice(0, 4);
      expect(await inParts({ prefix, reverse: true })).toEqual(
        live.filter(([key]) => key.startsWith(prefix)),
      );
    }
  },
);

describe('a reverse scan', () => {
  let cluster: ScanCluster;

  beforeAll(async () => {
    cluster = await ScanCluster.of(3);
    await cluster.fill(KEYS);
  });

  it('reads no more from a replica than a forward scan', async () => {
    const bytesFor = async (reverse: boolean): Promise<number> => {
      cluster.sent.length = 0;
      await cluster.keys('n1', { tag: 't', reverse, limit: 3, level: 'all' });
      return cluster.sent.reduce((sum, { bytes }) => sum + bytes, 0);
    };
    expect(await bytesFor(true)).toBeLessThan(1.2 * (await bytesFor(false)));
  });

  it('needs a hash tag', () => {
    expect(() => cluster.via('n1').scan({ prefix: 'user:', reverse: true })).toThrow(
      'a reverse scan needs a hash tag',
    );
  });

  it.each([
    ['reverse', true],
    ['forward', false],
  ])('shares no cursor with a forward scan (from %s)', async (name, reverse) => {
    const [page] = await cluster.pages('n1', { tag: 't', reverse, limit: 1 });
    await expect(
      cluster.keys('n1', { tag: 't', reverse: !reverse, cursor: page?.cursor }),
    ).rejects.toThrow(`the cursor belongs to a ${name} scan`);
  });
});

it('a reverse scan goes on after a page of tombstones and large values', async () => {
  const cluster = await ScanCluster.of(2);
  const kv = cluster.via('n1');
  const gone = Array.from({ length: 2_100 }, (_, i) => `{t}z${i}`);
  await cluster.run(kv.deleteMany(gone));
  await cluster.fill(KEYS.slice(0, 5), 'v'.repeat(600_000));
  const entries = await cluster.run(collect(kv.scan(REVERSE)));
  expect(entries.map((entry) => entry.keyText())).toEqual(KEYS.slice(0, 5).reverse());
});
