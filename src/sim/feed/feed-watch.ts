import type { KvClient } from '../../client/client.js';
import type { Change } from '../../client/feed.js';
import type { ScanEntry } from '../../client/scan-entry.js';
import { expected, KvError } from '../../core/errors.js';
import { formatVersion } from '../../core/version/version.js';
import type { Random } from '../../env/random.js';
import { crc32c } from '../../stdx/crc32c.js';
import { newestViewOf } from '../newest-view.js';
import type { Findings } from '../run/findings.js';
import type { World } from '../run/world.js';
import { NAMESPACE as SERIAL } from '../serial/serial-calls.js';
import { FeedConsumer } from './feed-consumer.js';
import { GapCauses } from './gap-causes.js';
import { isLateExpiry, type Expiring } from './late-expiry.js';
import type { StoredKeys } from './stored-keys.js';

interface FeedWatchParts {
  readonly world: World;
  readonly findings: Findings;
  readonly random: Random;
  readonly namespace: string;
  readonly storedKeys: StoredKeys;
}

/** What the consumers of a run received. */
export interface FeedCounts {
  readonly changes: number;
  readonly gaps: number;
}

/** The share of runs whose feed keeps so little that cursors get too old. */
const SHORT_SHARE = 1 / 8;
const LONG_MS = 86_400_000;
const CALL_MS = 120_000;
/** The time for the last expiries to be swept and delivered. */
const SETTLE_MS = 120_000;
const POLL_MS = 5_000;

/**
 * Checks that a copy built from the change feed ends equal to a scan at `all`, and that each gap
 * has a cause. One consumer follows throughout, and one is away until the end. Two workers share a
 * third copy, start late, and come and go. In serial mode a further consumer polls, because only
 * the start of a visit meets the writes that are open.
 */
export class FeedWatch {
  readonly causes: GapCauses;
  readonly #parts: FeedWatchParts;
  readonly #copies: (readonly FeedConsumer[])[] = [];
  readonly #running: Promise<void>[] = [];
  readonly #isShort: boolean;
  /** The differences that were excused, by key and copy. */
  readonly #excused = new Set<string>();
  /** The consumer that is away, and the nodes whose addresses it was given. */
  #absent: { readonly consumer: FeedConsumer; readonly nodes: readonly string[] } | undefined;
  #gaps = 0;

  constructor(parts: FeedWatchParts) {
    this.#parts = parts;
    this.causes = new GapCauses(parts.world.cluster, parts.namespace);
    this.#isShort = parts.random.nextFloat() < SHORT_SHARE;
  }

  /** Turns the feed on. Call it before the faults begin. */
  async start(): Promise<void> {
    const { world, namespace: name } = this.#parts;
    const { cluster } = world;
    const kept = { defaultTtlMs: undefined, defaultLevel: undefined };
    const change = {
      action: 'alter',
      name,
      // A feed that outlasts a short grace would keep the run from purging.
      changesMs: this.#isShort ? 15_000 : Math.min(LONG_MS, cluster.settings.graceMs),
      ...kept,
    } as const;
    const { scheduler } = cluster;
    await scheduler.settle(
      cluster.running()[0]!.node.admin.namespaces.change(change, CALL_MS),
      CALL_MS,
    );
    const live = this.#consumer(1);
    const absent = this.#consumer(2);
    const workers = [1, 2].map((index) => this.#consumer(2 + index, { index, count: 2 }));
    this.#copies.push([live], [absent], workers);
    this.#absent = { consumer: absent, nodes: cluster.machines().map((one) => one.name) };
    await scheduler.settle(absent.catchUp(), CALL_MS);
    // Only a new visit shows that a consumer has caught up, which rules out age as a gap's cause.
    this.#running.push(live.run({ awayMs: 0, visitMs: change.changesMs < LONG_MS ? 5_000 : 1e9 }));
    for (const one of workers) this.#running.push(one.run({ awayMs: 40_000, visitMs: 10_000 }));
    if (name !== SERIAL) return;
    const poller = this.#consumer(5);
    this.#copies.push([poller]);
    this.#running.push(poller.run({ awayMs: 500, visitMs: 0 }));
  }

  counts(): FeedCounts {
    const changes = this.#copies.flat().reduce((sum, { delivered }) => sum + delivered, 0);
    return { changes, gaps: this.#gaps };
  }

  /** Compares the copies with a scan, once the cluster has healed and the writes have ended. */
  async finalCheck(auditor: KvClient): Promise<void> {
    const { world, findings } = this.#parts;
    const { scheduler } = world.cluster;
    for (const one of this.#copies.flat()) one.stop();
    await scheduler.settle(Promise.all(this.#running), CALL_MS);
    this.#readdress();
    // An expiry reaches a copy later than a scan, so only a lasting difference counts.
    let lasting: ReadonlyMap<string, string> | undefined;
    let failure = '';
    for (let waitedMs = 0; waitedMs <= SETTLE_MS && lasting?.size !== 0; waitedMs += POLL_MS) {
      if (waitedMs > 0) await scheduler.advance(POLL_MS);
      const found = await scheduler.settle(this.#compare(auditor), 10 * CALL_MS);
      if (found instanceof KvError) failure = found.message;
      else lasting = new Map([...found].filter(([where]) => lasting?.has(where) ?? true));
    }
    if (lasting === undefined) findings.add('feed-differs', `the feed never caught up: ${failure}`);
    this.#excused.forEach(() => findings.excuse('late-expiry'));
    for (const [where, how] of lasting ?? [])
      findings.add('feed-differs', `${where} ${how}`, { key: where.split(' ')[0] });
  }

  /** No client finds a cluster whose nodes have all changed while it was idle. It needs new addresses. */
  #readdress(): void {
    const { cluster } = this.#parts.world;
    const { consumer, nodes = [] } = this.#absent ?? {};
    if (nodes.every((name) => cluster.find(name) === undefined))
      consumer?.restart(cluster.client(consumer.name));
  }

  /** Returns the differences, by key and copy. */
  async #compare(auditor: KvClient): Promise<ReadonlyMap<string, string> | KvError> {
    const { namespace, world } = this.#parts;
    const errors = await Promise.all(this.#copies.flat().map((one) => one.catchUp()));
    const error = errors.find((one) => one !== undefined);
    if (error !== undefined) return error;
    const { mode } =
      newestViewOf(world.cluster)?.metadata.namespaces.find(({ name }) => name === namespace) ?? {};
    const stored = new Map<string, string>();
    try {
      for await (const entry of auditor.scan({
        namespace,
        level: mode === 'serial' ? 'serial' : 'all',
      }))
        stored.set(entry.keyText(), stateOf(entry));
    } catch (thrown) {
      return expected(thrown);
    }
    const differences = new Map<string, string>();
    for (const consumers of this.#copies) {
      const copy = new Map(consumers.flatMap((one) => [...one.copy]));
      for (const key of new Set([...stored.keys(), ...copy.keys()])) {
        const own = stateOf(copy.get(key));
        const wanted = stored.get(key) ?? stateOf(undefined);
        const where = `${key} in the copy of ${consumers.map(({ name }) => name).join(' and ')}`;
        if (own === wanted) continue;
        const isLate = (value: Expiring): boolean =>
          mode !== 'serial' && isLateExpiry(world, { namespace, key }, value);
        if (stateOf(copy.get(key), isLate) === wanted) this.#excused.add(where);
        else differences.set(where, `is ${own}, but a scan finds it ${wanted}`);
      }
    }
    return differences;
  }

  #consumer(
    number: number,
    worker?: { readonly index: number; readonly count: number },
  ): FeedConsumer {
    const { world, findings, random, namespace, storedKeys } = this.#parts;
    return new FeedConsumer({
      ...world.cluster.client(`f${number}`),
      random,
      findings,
      storedKeys,
      clocks: world.clocks,
      options: { namespace, worker },
      nowMs: () => world.cluster.scheduler.nowMs(),
      onGap: (error, life) => {
        this.#gaps += 1;
        if (life === undefined || !this.causes.explains(life))
          findings.add('feed-false-gap', `f${number} got a gap without a cause: ${error.message}`);
      },
    });
  }
}

function stateOf(
  one: Change | ScanEntry | undefined,
  leavesOut?: (value: Expiring) => boolean,
): string {
  if (one?.value === undefined || one.version === undefined) return 'absent';
  const only = { value: one.value, version: one.version, expiresAtMs: one.expiresAtMs };
  const states = (one.siblings ?? [only])
    .filter((value) => leavesOut?.(value) !== true)
    .map(({ value, version }) => `at ${formatVersion(version)} (${crc32c(value)})`);
  return states.join(' and ') || 'absent';
}
