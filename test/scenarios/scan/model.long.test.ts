import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { collect, keysOf, ScanCluster } from '../../support/scan/scan-cluster.js';

const KEYS = keysOf(120);

it.each([1, 2, 3])(
  'each page equals the model while nodes miss writes, crash, join and leave (seed %i)',
  async (seed) => {
    const cluster = await ScanCluster.of(4, seed);
    const random = new SeededRandom(seed);
    const pick = <T>(items: readonly T[]): T => items[random.nextU32() % items.length]!;
    const model = new Map<string, string>();
    let done = 0;
    const writer = cluster.via('n1');
    const change = async (count: number, deaf: string | undefined): Promise<void> => {
      cluster.deaf = deaf;
      for (let i = 0; i < count; i++) {
        const [key, value] = [pick(KEYS), String(random.nextU32()).repeat(pick([1, 1, 80]))];
        // The cursor may have passed any gap before the next live key, so leave that gap as it is.
        const at = KEYS.indexOf(key);
        if (done > 0 && at >= done && !KEYS.slice(done, at).some((one) => model.has(one))) continue;
        const isDelete = pick([true, false, false]);
        await cluster.run(isDelete ? writer.delete(key) : writer.put(key, value));
        if (isDelete) model.delete(key);
        else model.set(key, value);
      }
      cluster.deaf = undefined;
    };
    const disturbances = [
      () => change(40, 'n3'),
      async () => cluster.kill('n2'),
      () => change(40, undefined),
      () => cluster.start('n2'),
      () => cluster.join('n5'),
      () => cluster.change('n1', { action: 'commit' }),
      () => cluster.stepped('n1', 'write-both'),
      () => cluster.stepped('n1', 'read-new'),
      () => cluster.planEnds(),
      () => change(40, 'n5'),
      () => cluster.change('n1', { action: 'leave', node: 'n4' }, { commit: true }),
      () => cluster.stepped('n1', 'read-new'),
      () => cluster.planEnds(),
      () => change(40, 'n2'),
      async () => cluster.kill('n3'),
    ];
    for (const deaf of ['n2', 'n3', 'n4']) await change(100, deaf);

    let cursor: string | undefined;
    for (const disturb of [...disturbances, undefined]) {
      await disturb?.();
      const limit = disturb === undefined ? Infinity : 4;
      const client = cluster.via(pick(['n1', 'n2', 'n3', 'n4']), 'n1');
      const scan = client.scan({ cursor, pageSize: pick([1, 3, 50]) });
      const seen: (readonly [string, string])[] = [];
      const take = async (): Promise<void> => {
        for await (const entry of scan)
          if (seen.push([entry.keyText(), entry.text()]) === limit) break;
      };
      await cluster.run(take());
      const live = KEYS.filter((key) => model.has(key));
      const expected = live.filter((key) => KEYS.indexOf(key) >= done).slice(0, limit);
      expect(seen).toEqual(expected.map((key) => [key, model.get(key)]));
      done = KEYS.indexOf(expected.at(-1) ?? '') + 1;
      cursor = scan.cursor;
      const whole = await cluster.run(collect(client.scan({ keysOnly: true, pageSize: 7 })));
      expect(whole.map((entry) => entry.keyText())).toEqual(live);
    }
    expect(cursor).toBeUndefined();
  },
);
