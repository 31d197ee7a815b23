import { describe, expect, it } from 'vitest';
import type { MirrorPair } from '../../../src/cli/feed/loop-guard.js';
import { MirrorSide } from '../../../src/cli/feed/mirror-side.js';
import { mirror } from '../../../src/cli/feed/mirror.js';
import { clearMarkIfWhole, verify } from '../../../src/cli/feed/verify.js';
import { PARTIAL_MARK } from '../../../src/core/feed/mirror-marks.js';
import type { NamespaceMode } from '../../../src/core/metadata/cluster-metadata.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import type { SimProcess } from '../../../src/sim/sim-process.js';
import { defined } from '../../support/defined.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';

const ACCOUNTS = Array.from({ length: 24 }, (_, i) => `account ${i}`);
const MIB = 1024 * 1024;
let cluster: FeedCluster;
let clients = 0;

async function boot(mode: NamespaceMode = 'serial', size = 1, prepare?: (one: SimCluster) => void) {
  cluster = await FeedCluster.withFeed(size, { mode: 'serial' }, prepare);
  await cluster.create({ name: 'copy', mode });
  const entries = ACCOUNTS.map((key) => [key, '0'] as const);
  await cluster.run(cluster.kv.putMany(entries, SHOP));
}

/** Moves money between the accounts until the returned function is called. */
function startTransfers(): () => Promise<void> {
  const { kv, random } = cluster;
  let isOver = false;
  const pay = async (): Promise<void> => {
    while (!isOver) {
      const from = random.nextU32() % ACCOUNTS.length;
      const to = (from + 1 + (random.nextU32() % (ACCOUNTS.length - 1))) % ACCOUNTS.length;
      const amount = 1 + (random.nextU32() % 1_000_000);
      const writes = [
        { kind: 'add', key: ACCOUNTS[from]!, amount: -amount },
        { kind: 'add', key: ACCOUNTS[to]!, amount },
      ] as const;
      await kv.transact({ writes }, SHOP);
      await new Promise<void>((resolve) => cluster.scheduler.after(4, resolve));
    }
  };
  const running = Promise.all([pay(), pay()]);
  return async () => {
    isOver = true;
    await cluster.run(running);
  };
}

async function balances(namespace: string): Promise<readonly number[]> {
  const entries = await cluster.run(collect(cluster.kv.scan({ namespace, prefix: 'account' })));
  return entries.map((one) => Number(one.text()));
}

async function stateOf(namespace = 'copy'): Promise<{ isMarked: boolean; sum: number }> {
  const marks = await cluster.run(cluster.kv.scan({ namespace, prefix: PARTIAL_MARK }).count());
  return { isMarked: marks > 0, sum: (await balances(namespace)).reduce((a, b) => a + b, 0) };
}

const WHOLE = { isMarked: false, sum: 0 };

/** One mirror with its cursor file. Each side has a process of its own, so either can fall silent. */
class Mirror {
  isUnverified = false;
  receipt = undefined;
  readonly moments: (number | undefined)[] = [];
  readonly warnings: string[] = [];
  error: unknown;
  #cursor: string | undefined;
  #processes: SimProcess[] = [];
  readonly #names: readonly string[];
  readonly #share: Partial<MirrorPair>;

  constructor(share: Partial<MirrorPair> = {}, names = ['shop', 'copy']) {
    this.#share = share;
    this.#names = names;
  }

  async advance(cursor: string): Promise<void> {
    this.#cursor = cursor;
  }

  async once(): Promise<void> {
    await cluster.run(this.#run(false));
  }

  follow(): this {
    this.#run(true).catch((error: unknown) => (this.error = error));
    return this;
  }

  loseSource(): void {
    this.#processes[0]?.kill();
  }

  kill(): void {
    for (const one of this.#processes) one.kill();
  }

  async pair(): Promise<MirrorPair> {
    const { signal } = new AbortController();
    const hosts = this.#names.map(() => cluster.client(`mirror${clients++}`, { routing: 'any' }));
    this.#processes = hosts.map(({ process }) => process);
    const [source, target] = await Promise.all(
      hosts.map(({ client, process }, at) =>
        MirrorSide.open({ client, namespace: this.#names[at]!, clock: process, signal }),
      ),
    );
    const warn = ({ code }: { code: string }): void => void this.warnings.push(code);
    return { source: defined(source), target: defined(target), warn, ...this.#share };
  }

  async #run(follow: boolean): Promise<number> {
    return await mirror({
      feed: { follow, cursor: this.#cursor },
      cursorFile: this,
      onCaughtUp: () => Promise.resolve(),
      onMoment: async (timeMs) => void this.moments.push(timeMs),
      ...(await this.pair()),
    });
  }
}

describe('a mirror beside transfers', () => {
  it.each(['serial', 'lww'] as const)(
    'leaves a whole %s copy whenever its source dies',
    async (mode) => {
      await boot(mode, mode === 'serial' ? 3 : 1);
      const one = new Mirror();
      await one.once();
      const stop = startTransfers();
      for (let round = 0; round < 2; round++) {
        const before = await balances('copy');
        one.follow();
        await cluster.scheduler.advance(330 + 47 * round);
        one.loseSource();
        await cluster.scheduler.advance(100);
        expect(await stateOf()).toEqual(WHOLE);
        expect(await balances('copy')).not.toEqual(before);
        one.kill();
      }
      await stop();
      await one.once();
      expect(await balances('copy')).toEqual(await balances('shop'));
    },
  );

  it('ends each run without --follow at a moment, and loses no change that it has held back', async () => {
    await boot();
    const one = new Mirror();
    for (let round = 0; round < 8; round++) {
      const stop = startTransfers();
      await cluster.scheduler.advance(30);
      await one.once();
      await stop();
      expect(await stateOf()).toEqual(WHOLE);
      await one.once();
      expect(await balances('copy')).toEqual(await balances('shop'));
    }
  });

  it('reaches a few moments a second, and none while the source is at rest', async () => {
    await boot();
    const one = new Mirror();
    await one.once();
    const stop = startTransfers();
    one.follow().moments.length = 0;
    await cluster.scheduler.advance(2_000);
    expect(one.moments).not.toContain(undefined);
    expect(one.moments.length).toBeGreaterThan(3);
    expect(one.moments.length).toBeLessThan(10);
    await stop();
    await cluster.scheduler.advance(2_000);
    expect(await balances('copy')).toEqual(await balances('shop'));
    expect(cluster.at('n1').metrics.value('kv_changes_consumers')).toBe(1);
    one.moments.length = 0;
    await cluster.scheduler.advance(20_000);
    expect([one.moments, one.error]).toEqual([[], undefined]);
  });

  it('goes on from moment to moment when a node dies', async () => {
    await boot('serial', 3);
    const one = new Mirror();
    await one.once();
    const stop = startTransfers();
    one.follow();
    await cluster.scheduler.advance(300);
    cluster.kill('n2');
    await cluster.scheduler.advance(600);
    await stop();
    await cluster.scheduler.advance(10_000);
    expect([await balances('copy'), one.error]).toEqual([await balances('shop'), undefined]);
  });
});

describe('a partial copy', () => {
  async function writeLarge(count: number): Promise<void> {
    const value = new Uint8Array(MIB / 2);
    for (let i = 0; i < count; i++) await cluster.run(cluster.kv.put(`large ${i}`, value, SHOP));
  }
  const largeKeys = (): Promise<number> =>
    cluster.run(cluster.kv.scan({ namespace: 'copy', prefix: 'large' }).count());

  it('stays marked if the first copy dies, and is whole after the next run', async () => {
    await boot();
    await cluster.write('k', 300);
    const one = new Mirror().follow();
    while ((await balances('copy')).length === 0) await cluster.scheduler.advance(1);
    one.kill();
    expect([one.moments[0], await stateOf()]).toMatchObject([undefined, { isMarked: true }]);
    await one.once();
    expect(await stateOf()).toEqual(WHOLE);
  });

  it('is finished without the source, if it was read whole but fits no transaction', async () => {
    await boot();
    const one = new Mirror();
    await one.once();
    await writeLarge(10);
    one.follow().moments.length = 0;
    await cluster.until(() => one.moments.length > 0, 10_000);
    one.loseSource();
    await cluster.scheduler.advance(2_000);
    expect(one.moments).toEqual([undefined, expect.any(Number)]);
    expect([await largeKeys(), await stateOf()]).toEqual([10, WHOLE]);
  });

  it('is marked while a backlog does not fit in memory', async () => {
    await boot();
    const one = new Mirror();
    await one.once();
    await writeLarge(80);
    one.follow().moments.length = 0;
    await cluster.until(() => one.moments.length > 0, 10_000);
    one.loseSource();
    await cluster.scheduler.advance(2_000);
    expect(await largeKeys()).toBeLessThan(80);
    expect(await stateOf()).toMatchObject({ isMarked: true });
    one.kill();
    await one.once();
    expect([await largeKeys(), await stateOf()]).toEqual([80, WHOLE]);
  });

  it('is whole once all its workers have caught up with a source at rest', async () => {
    await boot();
    const workers = [1, 2].map((index) => new Mirror({ worker: { index, count: 2 } }));
    await workers[0]!.once();
    const stop = startTransfers();
    await cluster.scheduler.advance(100);
    await stop();
    await cluster.scheduler.advance(500);
    await workers[1]!.once();
    expect([await stateOf(), workers[1]!.warnings]).toMatchObject([
      { isMarked: true },
      ['KV_COPY_PARTIAL'],
    ]);
    await workers[0]!.once();
    expect(await stateOf()).toEqual(WHOLE);
  });

  it('passes its mark on to its own copy, until it is whole', async () => {
    await boot();
    await cluster.create({ name: 'third', mode: 'serial' });
    await new Mirror({ worker: { index: 1, count: 2 } }).once();
    new Mirror({}, ['copy', 'third']).follow();
    await cluster.scheduler.advance(1_000);
    expect(await stateOf('third')).toMatchObject({ isMarked: true });
    await new Mirror().once();
    await cluster.scheduler.advance(5_000);
    expect(await stateOf('third')).toEqual(WHOLE);
  });

  it('stays marked after a mend beside transfers, but not after one at rest', async () => {
    await boot();
    const mend = async (): Promise<void> => {
      const pair = await new Mirror().pair();
      await verify({ mends: true, ...pair });
      await clearMarkIfWhole(pair);
    };
    const stop = startTransfers();
    await cluster.run(mend());
    await stop();
    expect(await stateOf()).toMatchObject({ isMarked: true });
    await cluster.run(mend());
    expect(await stateOf()).toEqual(WHOLE);
  });
});

it('a mirror copies key by key before the upgrade is finished, and says so', async () => {
  await boot('serial', 1, (one) => (one.settings = { ...one.settings, finishedFormat: 12 }));
  const one = new Mirror();
  const stop = startTransfers();
  one.follow();
  await cluster.scheduler.advance(1_200);
  await stop();
  expect(one.warnings).toContain('KV_COPY_PARTIAL');
  await cluster.scheduler.advance(5_000);
  expect(one.moments.at(-1)).toEqual(expect.any(Number));
  expect([await balances('copy'), one.error]).toEqual([await balances('shop'), undefined]);
});
