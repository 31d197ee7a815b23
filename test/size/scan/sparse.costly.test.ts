import { describe, expect, it } from 'vitest';
import { largeCluster } from '../../../bench/size/large-cluster.js';
import type { Namespace } from '../../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf } from '../../../src/core/metadata/cluster-view.js';
import { RING_SIZE, slotOf, tokenOf } from '../../../src/core/ring/token.js';
import { SCAN_LIMITS } from '../../../src/core/scan/scan-limits.js';
import type { PageReply } from '../../../src/core/scan/scan-messages.js';
import { encodeDataKey, tokenOfData } from '../../../src/core/version/data-key.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { isBelow } from '../../../src/node/pages/scan-range.js';
import { ReplicaPlanCache } from '../../../src/node/routing/replica-plan-cache.js';
import { WideRead } from '../../../src/node/scan/wide-read.js';
import { compareBytes, utf8Encode } from '../../../src/stdx/bytes.js';
import { dataBound } from '../../../src/store/data-range.js';

const view = clusterViewOf(largeCluster(1_200));
const { members } = view.metadata;
const namespace: Namespace = view.metadata.namespaces[0]!;
const NONE = new Uint8Array(0);
const RING = { gte: dataBound(1, 0), lt: dataBound(1, RING_SIZE) };

function ownersOf(dataKey: Uint8Array): readonly string[] {
  return view.ownersOf(namespace, tokenOfData(dataKey)).read;
}

function keysOf(count: number): Uint8Array[] {
  return Array.from({ length: count }, (_, i) => utf8Encode(`k${i}`))
    .map((key) => encodeDataKey({ namespace: 1, token: tokenOf(key), key }))
    .sort(compareBytes);
}

/** Reads the whole ring at `quorum` from replicas that hold these keys. */
async function read({
  keys = [] as Uint8Array[],
  dead = [] as readonly string[],
  holdersOf = ownersOf,
  bytes = NONE,
  stopMs = Infinity,
}) {
  const stores = new Map(members.map(({ nodeId }) => [nodeId, [] as Uint8Array[]]));
  for (const key of keys) for (const nodeId of holdersOf(key)) stores.get(nodeId)?.push(key);
  const counts = { requests: 0, open: 0, maxOpen: 0 };
  const wide = new WideRead({
    namespace,
    level: 'quorum',
    clock: new SystemClock(),
    plans: new ReplicaPlanCache(view, members[0]!.nodeId),
    nodes: new Set(stores.keys()),
    call: async (nodeId, { gte, lt }): Promise<PageReply | undefined> => {
      counts.requests += 1;
      counts.maxOpen = Math.max(counts.maxOpen, ++counts.open);
      const own = await Promise.resolve(stores.get(nodeId) ?? []);
      counts.open -= 1;
      const copies = own
        .filter((key) => !isBelow(key, gte) && isBelow(key, lt))
        .map((dataKey) => ({ dataKey, bytes, length: bytes.length }));
      if (dead.includes(nodeId)) return undefined;
      return { kind: 'paged', copies, until: lt, restMs: 0, clockMs: 0 };
    },
  });
  const query = { kind: 'page', prefix: NONE, tag: NONE, content: 'values', limit: 1_000 } as const;
  const replies = await wide.query({ ...query, ...RING }, stopMs);
  const lists = replies?.map(({ copies }) => copies.map(({ dataKey }) => dataKey)) ?? [];
  return { lists, until: replies?.[0]?.until ?? RING.gte, ...counts };
}

describe('a wide read of 1,200 members with 128 tokens', () => {
  it.each([0, 500])('finds %i keys with one request to each', async (count) => {
    const keys = keysOf(count);
    const { lists, ...rest } = await read({ keys });
    expect(lists[0]).toEqual(keys);
    expect(rest).toMatchObject({
      until: RING.lt,
      requests: 1_200,
      maxOpen: SCAN_LIMITS.wideRequests,
    });
  });

  it('needs no node of a lost rack', async () => {
    const keys = keysOf(50);
    const dead = members.filter(({ rack }) => rack === 'rack1').map(({ nodeId }) => nodeId);
    expect(await read({ keys, dead })).toMatchObject({ lists: [keys, keys], until: RING.lt });
  });

  it('ends at the first range without a quorum', async () => {
    const dead = ownersOf(dataBound(1, 2 ** 26)).slice(1);
    const { now } = view.ownerMapOf(namespace);
    const lost = now
      .rangesOf(dead[0]!)
      .find(({ index }) => now.replicaSetAt(index).includes(dead[1]!));
    expect(slotOf(tokenOfData((await read({ dead })).until))).toBe(slotOf(lost?.start ?? 0));
  });

  it('ignores what former owners still hold', async () => {
    const others = (key: Uint8Array): string[] =>
      members
        .slice(0, 9)
        .map(({ nodeId }) => nodeId)
        .filter((id) => !ownersOf(key).includes(id));
    expect(await read({ keys: keysOf(50), holdersOf: others })).toMatchObject({ lists: [[]] });
  });

  it.each([
    { count: 10_000, size: 0, max: 2_000 },
    { count: 500, size: 100_000, max: 21 },
  ])('holds two pages at most of $count values of $size bytes', async ({ count, size, max }) => {
    const keys = keysOf(count);
    const { lists, until } = await read({ keys, bytes: new Uint8Array(size) });
    const below = keys.filter((key) => isBelow(key, until));
    expect(lists.map(String)).toEqual([below, below, below].map(String));
    expect(below.length).toBeLessThanOrEqual(max);
    expect(below.length).toBeGreaterThan(max / 3);
  });

  it('sends nothing after its time', async () => {
    expect(await read({ stopMs: -1 })).toMatchObject({ lists: [], requests: 0 });
  });
});
