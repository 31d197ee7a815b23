import { describe, expect, it } from 'vitest';
import type { KvError } from '../../../../src/core/errors.js';
import { HOT_LIMITS } from '../../../../src/core/hot/hot-limits.js';
import { LIMITS } from '../../../../src/core/limits.js';
import type { DataRequest } from '../../../../src/core/messages.js';
import type { ClientRequest, ClientResult } from '../../../../src/core/operations.js';
import { compareVersions, type Version } from '../../../../src/core/version/version.js';
import {
  exists,
  failed,
  get,
  put,
  read,
  remove,
  text,
  version,
  written,
} from '../../../support/coordinator/requests.js';
import { TestCluster, type TestClusterOptions } from './test-cluster.js';
import { defined } from '../../../support/defined.js';

type End = ClientResult | KvError;

/** A cluster in which `k` is hot on one coordinator. */
class HotCluster {
  readonly cluster: TestCluster;
  readonly coordinator: string;
  readonly #baseMs: number;

  private constructor(cluster: TestCluster, coordinator: string) {
    this.cluster = cluster;
    this.coordinator = coordinator;
    this.#baseMs = cluster.node(coordinator).process.wallMs();
  }

  /** With more than three nodes, the coordinator is no replica. */
  static async start(options: TestClusterOptions = {}): Promise<HotCluster> {
    const cluster = await TestCluster.start(options);
    const other = cluster.nodes.find(({ name }) => !cluster.ownersOf('k').includes(name));
    const hot = new HotCluster(cluster, other?.name ?? 'n1');
    await cluster.run(hot.coordinator, get('other', 'all'));
    await hot.all(Array.from({ length: 2 * HOT_LIMITS.hotPerSecond }, () => exists('k', 'all')));
    await hot.settle();
    return hot;
  }

  /** Lets the flights end, and forgets the requests so far. */
  async settle(): Promise<void> {
    await this.cluster.scheduler.advance(10);
    for (const { served } of this.cluster.nodes) served.length = 0;
  }

  at(ms: number): Version {
    return version(this.#baseMs + ms);
  }

  put(ms: number, level = 'quorum'): ClientRequest {
    return put('k', `v${ms}`, { version: this.at(ms), level });
  }

  begin(request: ClientRequest, remainingMs?: number): Promise<End> {
    return this.cluster.begin(this.coordinator, request, remainingMs);
  }

  /** Starts the requests together. The first runs alone, and the others wait for it. */
  async all(requests: readonly ClientRequest[]): Promise<End[]> {
    return await this.ends(requests.map((request) => this.begin(request)));
  }

  async ends(running: readonly Promise<End>[]): Promise<End[]> {
    return await this.cluster.scheduler.settle(Promise.all(running), 10_000);
  }

  async value(): Promise<string | undefined> {
    return text(read(await this.cluster.run(this.coordinator, get('k', 'all'))).value);
  }

  served(): readonly DataRequest[] {
    return this.cluster.nodes.flatMap(({ served }) => served);
  }

  silence(...names: string[]): void {
    for (const name of names) this.cluster.node(name).intercept = () => true;
  }
}

describe('the reads of a hot key', () => {
  it('share a flight, and only a get receives the value', async () => {
    const hot = await HotCluster.start();
    await hot.all([hot.put(1)]);
    await hot.settle();
    const ends = await hot.all([get('k'), exists('k'), get('k'), get('k')]);
    expect(ends.map((end) => text(read(end).value))).toEqual(['v1', undefined, 'v1', 'v1']);
    expect(hot.served()).toHaveLength(4);
  });

  it('share no flight with another level or a traced read', async () => {
    const hot = await HotCluster.start();
    const traced = get('k', 'quorum', { trace: true });
    const [, , , last] = await hot.all([get('k'), get('k'), get('k', 'all'), traced]);
    expect(read(defined(last)).trace).toBeDefined();
    expect(hot.served()).toHaveLength(2 + 2 + 3 + 2);
  });

  it('keep their own deadlines, and name the silent replicas', async () => {
    const hot = await HotCluster.start();
    hot.silence('n2', 'n3');
    const startMs = hot.cluster.scheduler.nowMs();
    const [, early, late] = [500, 100, 900].map((ms) => hot.begin(get('k'), ms));
    const error = failed((await hot.ends([defined(early)]))[0]!);
    expect(hot.cluster.scheduler.nowMs() - startMs).toBeLessThan(102);
    expect(error.code).toBe('KV_READ_TIMEOUT');
    expect(error.replicas.map(({ state }) => state)).toContain('no answer');
    await hot.ends([defined(late)]);
    expect(hot.cluster.scheduler.nowMs() - startMs).toBeGreaterThanOrEqual(900);
    expect(hot.cluster.node('n1').budget.usedBytes).toBe(0);
  });

  it('need only digests on a node that is no replica, until the record changes', async () => {
    const hot = await HotCluster.start({ nodes: 4 });
    const values = async (): Promise<unknown> => text(read((await hot.all([get('k')]))[0]!).value);
    await hot.all([hot.put(1, 'all')]);
    await values();
    await values();
    await hot.settle();
    expect(await values()).toBe('v1');
    expect(hot.served()).toMatchObject([{ mode: 'digest' }, { mode: 'digest' }]);
    await hot.all([hot.put(2, 'all')]);
    expect(await values()).toBe('v2');
    await values();
    await hot.all([remove('k', 'all')]);
    expect(await values()).toBeUndefined();
  });

  it('keep a copy of the record, which pins no message of a peer', async () => {
    const hot = await HotCluster.start({ nodes: 4 });
    const buffer = async (): Promise<unknown> =>
      read((await hot.all([get('k')]))[0]!).value?.buffer;
    await hot.all([hot.put(1, 'all')]);
    const received = [await buffer(), await buffer()];
    expect(received).not.toContain(await buffer());
  });

  it('are marked for spreading only at a high rate', async () => {
    const hot = await HotCluster.start();
    const ends = await hot.all(Array.from({ length: LIMITS.spreadFromPerSecond }, () => get('k')));
    expect(read(ends[0]!).isHot).toBe(true);
    const cooler = await HotCluster.start();
    expect(read((await cooler.all([get('k')]))[0]!).isHot).toBeUndefined();
  });
});

describe('the writes of a hot key', () => {
  it('are merged into the highest version', async () => {
    const hot = await HotCluster.start();
    const ends = await hot.all([1, 2, 4, 3].map((ms) => hot.put(ms)));
    expect(ends.map((end) => written(end).version)).toEqual([1, 2, 4, 3].map((ms) => hot.at(ms)));
    const overwrittenBy = ends.map((end) => written(end).overwrittenBy);
    expect(overwrittenBy).toEqual([undefined, hot.at(4), undefined, hot.at(4)]);
    expect(hot.served()).toHaveLength(2 * hot.cluster.nodes.length);
    expect(await hot.value()).toBe('v4');
  });

  it('do not lose to a late copy of a finished write', async () => {
    const hot = await HotCluster.start();
    await hot.all([hot.put(9)]);
    await hot.settle();
    const [, copy, slow] = await hot.all([hot.put(9), hot.put(9), hot.put(5)]);
    expect(written(defined(copy)).overwrittenBy).toBeUndefined();
    const refusal = { code: 'KV_SUPERSEDED', outcome: 'not_applied', supersededBy: hot.at(9) };
    expect(failed(defined(slow))).toMatchObject(refusal);
  });

  it('do not lose to a late copy that shortens the life of its value', async () => {
    const hot = await HotCluster.start();
    const copy = (ttlMs: number): ClientRequest => put('k', 'v', { version: hot.at(9), ttlMs });
    const [, , slow] = await hot.all([copy(9_000), copy(5_000), hot.put(5)]);
    expect(failed(defined(slow)).code).toBe('KV_SUPERSEDED');
  });

  it('do not report one copy of a write as overwritten by another', async () => {
    const hot = await HotCluster.start();
    const ends = await hot.all([hot.put(1), hot.put(2), hot.put(2)]);
    expect(ends.map((end) => written(end).overwrittenBy)).toEqual(ends.map(() => undefined));
  });

  it('follow a later write when they are superseded', async () => {
    const hot = await HotCluster.start();
    for (const name of ['n1', 'n2', 'n3'])
      await hot.cluster.plant(name, 'k', { version: hot.at(5), value: 'v5' });
    const [first] = await hot.all([hot.put(1), hot.put(6)]);
    expect(written(defined(first)).overwrittenBy).toEqual(hot.at(6));
  });

  it('keep the outcome unknown only for the superseded write that was sent', async () => {
    const hot = await HotCluster.start();
    for (const name of ['n2', 'n3'])
      await hot.cluster.plant(name, 'k', { version: hot.at(5), value: 'v5' });
    const ends = await hot.all([hot.put(1), hot.put(2)]);
    expect(ends.map(failed)).toMatchObject([
      { code: 'KV_SUPERSEDED', outcome: 'unknown' },
      { code: 'KV_SUPERSEDED', outcome: 'not_applied' },
    ]);
    expect(hot.served()).toHaveLength(3);
  });

  it('get versions in the order of their arrival if they have none', async () => {
    const hot = await HotCluster.start();
    const ends = await hot.all([put('k', 'a'), put('k', 'b'), hot.put(500), remove('k')]);
    const [, b, ahead, last] = ends.map(written);
    expect([defined(b).overwrittenBy, defined(ahead).overwrittenBy]).toEqual([
      defined(last).version,
      defined(last).version,
    ]);
    expect(compareVersions(defined(ahead).version, defined(last).version)).toBeLessThan(0);
    expect(compareVersions(defined(b).version, defined(last).version)).toBeLessThan(0);
    expect(await hot.value()).toBeUndefined();
  });

  it('time out as not applied unless they were sent', async () => {
    const hot = await HotCluster.start();
    hot.silence('n2', 'n3');
    const running = [hot.begin(hot.put(1)), hot.begin(hot.put(2), 100), hot.begin(hot.put(3), 200)];
    const [, follower, winner] = (await hot.ends(running)).map(failed);
    expect(follower).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'not_applied' });
    expect(defined(follower).replicas).toHaveLength(3);
    expect(winner).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(hot.cluster.node('n1').served).toHaveLength(2);
  });

  it('outlive a winner with a short deadline', async () => {
    const hot = await HotCluster.start();
    hot.silence('n1', 'n2', 'n3');
    const running = [hot.begin(hot.put(1), 5), hot.begin(hot.put(2)), hot.begin(hot.put(3), 30)];
    await hot.cluster.scheduler.advance(20);
    for (const node of hot.cluster.nodes) node.intercept = undefined;
    const [, follower] = await hot.ends(running);
    expect(written(defined(follower)).overwrittenBy).toBeUndefined();
    expect(await hot.value()).toBe('v2');
  });

  it('are sent alone when their winner is refused', async () => {
    const hot = await HotCluster.start();
    for (const node of hot.cluster.nodes)
      node.intercept = (request, done) => {
        if (request.kind !== 'write' || request.record.length < 1_000) return false;
        done({ kind: 'failed', code: 'KV_DISK_FULL', message: 'full' });
        return true;
      };
    const large = put('k', 'x'.repeat(1_000), { version: hot.at(3) });
    const [, small, refused] = await hot.all([hot.put(1), hot.put(2), large]);
    expect(written(defined(small)).overwrittenBy).toBeUndefined();
    expect(failed(defined(refused)).code).toBe('KV_DISK_FULL');
  });

  it('are not merged at level any', async () => {
    const hot = await HotCluster.start();
    const ends = await hot.all([1, 2, 3].map((ms) => hot.put(ms, 'any')));
    expect(ends.map((end) => written(end).overwrittenBy)).toEqual(ends.map(() => undefined));
    await hot.cluster.scheduler.advance(10);
    expect(hot.served()).toHaveLength(9);
  });

  it('are refused as not applied if they still wait at shutdown', async () => {
    const hot = await HotCluster.start();
    const [, waiting] = [hot.begin(hot.put(1)), hot.begin(hot.put(2))];
    hot.cluster.node('n1').coordinator.close();
    expect(failed(await waiting)).toMatchObject({ code: 'KV_NOT_READY', outcome: 'not_applied' });
  });
});
