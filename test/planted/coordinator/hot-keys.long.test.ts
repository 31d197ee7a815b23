import { afterEach, describe, expect, it, vi } from 'vitest';
import type * as FlightsModule from '../../../src/env/flights.js';
import { KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
import type { Version } from '../../../src/core/version/version.js';
import type * as ReadFlightsModule from '../../../src/node/coordinator/read-flights.js';
import type * as WriteQuorumModule from '../../../src/node/coordinator/write-quorum.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { behindEarlier, HOT_KEY, HotLoad, type HotOperation } from '../../support/sim/hot-load.js';
import { put } from '../../support/coordinator/requests.js';

type Mistake = 'already stored is enough' | 'joins a running flight' | 'marks no reply';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/node/coordinator/write-quorum.js', async (importOriginal) => {
  const original = await importOriginal<typeof WriteQuorumModule>();
  const isNewlyStored: typeof original.isNewlyStored = (requirement, replies) =>
    planted.mistake === 'already stored is enough' || original.isNewlyStored(requirement, replies);
  return { ...original, isNewlyStored };
});

vi.mock('../../../src/env/flights.js', async (importOriginal) => {
  const original = await importOriginal<typeof FlightsModule>();
  class Flights<W extends FlightsModule.Waiter> extends original.Flights<W> {
    readonly #running: { waiters?: W[] | undefined };

    constructor(parts: FlightsModule.FlightsParts<W>) {
      const running: { waiters?: W[] | undefined } = {};
      const start: typeof parts.start = (waiters, finish) => {
        running.waiters = waiters as W[];
        parts.start(waiters, (again) => {
          running.waiters = undefined;
          finish(again);
        });
      };
      super({ ...parts, start });
      this.#running = running;
    }

    override join(name: string, waiter: W): void {
      const { waiters } = this.#running;
      const isRead = waiter.constructor.name === 'Reader';
      if (planted.mistake === 'joins a running flight' && isRead && waiters) waiters.push(waiter);
      else super.join(name, waiter);
    }
  }
  return { ...original, Flights };
});

vi.mock('../../../src/node/coordinator/read-flights.js', async (importOriginal) => {
  const original = await importOriginal<typeof ReadFlightsModule>();
  class ReadFlights extends original.ReadFlights {
    override needsSpreading(
      ...of: Parameters<ReadFlightsModule.ReadFlights['needsSpreading']>
    ): boolean {
      return planted.mistake !== 'marks no reply' && super.needsSpreading(...of);
    }
  }
  return { ...original, ReadFlights };
});

afterEach(() => {
  planted.mistake = undefined;
});

/** Finishes a write. Then its late copies meet a write from a client with a slow clock. */
async function afterLateCopies(cluster: BootedCluster): Promise<readonly HotOperation[]> {
  const { node, process } = cluster.at('n1');
  const history: HotOperation[] = [];
  const write = async (version: Version, isCopy = false): Promise<void> => {
    const startMs = cluster.scheduler.nowMs();
    const result = await new Promise<ClientResult | KvError>((resolve) => {
      node.execute(put(HOT_KEY, 'v', { version }), 2_000, resolve);
    });
    if (isCopy || result instanceof KvError || result.kind !== 'written') return;
    const endMs = cluster.scheduler.nowMs();
    history.push({ kind: 'write', startMs, endMs, version: result.overwrittenBy ?? version });
  };
  const finished = { ms: process.wallMs() + 100, logical: 0, writerHi: 0, writerLo: 1 };
  await cluster.run(write(finished));
  await cluster.scheduler.advance(5);
  const slow = { ...finished, ms: finished.ms - 50 };
  await cluster.run(Promise.all([write(finished, true), write(finished, true), write(slow)]));
  return history;
}

describe('the simulator detects, for a hot key,', () => {
  it('a write that is merged into one that had finished before it started', async () => {
    const cluster = await BootedCluster.of(3);
    const load = await HotLoad.start(cluster, 8);
    await load.run({ perSecond: 10_000, forMs: 150, writeShare: 1 });
    expect(behindEarlier([...load.history, ...(await afterLateCopies(cluster))])).toEqual([]);
    planted.mistake = 'already stored is enough';
    expect(behindEarlier(await afterLateCopies(cluster))).toHaveLength(1);
  });

  it('a read that joins a running flight', async () => {
    const cluster = await BootedCluster.of(3);
    const load = await HotLoad.start(cluster, 16);
    // Other writes finish while a reply is on its way to n3.
    cluster.network.options = {
      loss: () => 0,
      latencyMs: (from, to) => (to === 'n3' && from.startsWith('n') ? 1.5 : 0.1),
    };
    const traffic = { perSecond: 5_000, forMs: 300, writeShare: 0.1 };
    await load.run(traffic);
    expect(behindEarlier(load.history)).toEqual([]);
    planted.mistake = 'joins a running flight';
    await load.run(traffic);
    expect(behindEarlier(load.history).map(({ kind }) => kind)).toContain('read');
  });

  it("reads that are not spread, so that a replica's requests double with the rate", async () => {
    const cluster = await BootedCluster.of(30, 1, (one) => (one.startOptions = { vnodes: 4 }));
    const load = await HotLoad.start(cluster, 64);
    const reads = (perSecond: number, forMs: number): Promise<number> =>
      load.replicaRate({ perSecond, forMs, writeShare: 0 });
    planted.mistake = 'marks no reply';
    await reads(20_000, 50);
    const unspread = [await reads(20_000, 60), await reads(40_000, 60)] as const;
    expect(unspread[1]).toBeGreaterThan(1.6 * unspread[0]);
    planted.mistake = undefined;
    await reads(40_000, 200);
    const spread = [await reads(40_000, 60), await reads(80_000, 60)] as const;
    expect(spread[1]).toBeLessThan(Math.min(1.1 * spread[0], 9_000));
    expect(load.failures).toEqual([]);
    expect(behindEarlier(load.history)).toEqual([]);
  });
});
