import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord } from '../../core/version/record-codec.js';
import type { Random } from '../../env/random.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import { newestViewOf, ownersOfData } from '../newest-view.js';
import type { NodeRun } from '../node-run.js';
import type { SimClient } from '../workload/sim-client.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

export interface ChurnParts {
  readonly world: World;
  readonly findings: Findings;
  readonly random: Random;
  readonly client: SimClient;
}

const NEW_KEY_EVERY_MS = 700;
const TTL_MS = 2_000;
/** The longest time between the two writes of a key. Faults begin and end in between. */
const SECOND_WRITE_MS = 20_000;
/** An expired value is gone after two hint windows and this. */
const SLACK_MS = 60_000;
/** After the faults, repairs may first have to wait for their retries. */
const RECOVERY_MS = 120_000;
const POLL_MS = 5_000;

/**
 * Writes ever new keys, and checks that their tombstones stay bounded (`tombstones-pile-up`). Most
 * keys first get a value without an expiry, which a purge that is too early would bring back.
 */
export class Churn {
  readonly #parts: ChurnParts;
  readonly #keys: string[] = [];
  #isStopped = false;

  constructor(parts: ChurnParts) {
    this.#parts = parts;
  }

  /** @param isFaultFree nothing holds the purge back, so the bound holds all the time */
  start(isFaultFree: boolean): void {
    this.#writeNext();
    if (isFaultFree) this.#watch();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** The keys so far. The final reads show whether one came back or was lost. */
  keys(): readonly string[] {
    return this.#keys;
  }

  /** Checks that everything which has expired by now is purged, without any command. */
  async finalCheck(): Promise<void> {
    const { cluster, clocks } = this.#parts.world;
    const endedMs = clocks.lowestMs();
    const untilMs = cluster.scheduler.nowMs() + this.#boundMs() + RECOVERY_MS;
    while (this.#findKept(endedMs) !== undefined && cluster.scheduler.nowMs() < untilMs)
      await cluster.scheduler.advance(POLL_MS);
    this.#reportKept(endedMs);
  }

  #writeNext(): void {
    const { client, random } = this.#parts;
    const key = `new${this.#keys.length}`;
    this.#keys.push(key);
    const about = { client: client.name, key, level: 'quorum' };
    const put = (value: string, ttlMs?: number) =>
      client.run({ kind: 'put', value: `${key}-${value}`, ttlMs, ...about });
    const draw = random.nextFloat();
    const secondWrite = (): void => {
      if (this.#isStopped || draw >= 0.9) return;
      if (draw < 0.8) void put('ending', TTL_MS);
      else void client.run({ kind: 'delete', value: undefined, ttlMs: undefined, ...about });
    };
    const laterMs = random.nextFloat() * SECOND_WRITE_MS;
    if (draw < 0.2) secondWrite();
    else void put('lasting').then(() => client.process.after(laterMs, secondWrite));
    client.process.after(NEW_KEY_EVERY_MS, () => {
      if (!this.#isStopped) this.#writeNext();
    });
  }

  #watch(): void {
    const { cluster, clocks } = this.#parts.world;
    this.#reportKept(clocks.lowestMs() - this.#boundMs());
    if (!this.#isStopped) cluster.scheduler.after(POLL_MS, () => this.#watch());
  }

  #boundMs(): number {
    const settings = newestViewOf(this.#parts.world.cluster)?.metadata.settings;
    return 2 * (settings?.hintWindowMs ?? 0) + SLACK_MS;
  }

  #reportKept(endedMs: number): void {
    const kept = this.#findKept(endedMs);
    if (kept === undefined) return;
    const { name, key } = kept;
    const message = `${name} still holds ${key}, which expired more than two hint windows ago`;
    this.#parts.findings.add('tombstones-pile-up', message, { key });
  }

  #findKept(endedMs: number): { readonly name: string; readonly key: string } | undefined {
    const { cluster } = this.#parts.world;
    const early = newestViewOf(cluster)?.metadata.namespaces.filter(isPurgedEarly) ?? [];
    const isKept = ({ machine: { name, disk } }: NodeRun, dataKey: Uint8Array): boolean => {
      const stored = disk.valueOf(SHARD_FOLDER, dataKey);
      const record = stored && decodeRecord(dataKey, stored);
      if (typeof record !== 'object') return false;
      if (Math.max(record.version.ms, record.expiresAtMs ?? Infinity) > endedMs) return false;
      const { namespace } = decodeDataKey(dataKey);
      const isOwned = ownersOfData(cluster, dataKey)?.includes(name) === true;
      return isOwned && early.some(({ id }) => id === namespace);
    };
    for (const run of cluster.running()) {
      const { name, disk } = run.machine;
      const dataKey = disk.keys(SHARD_FOLDER, DATA_KEYS).find((one) => isKept(run, one));
      if (dataKey !== undefined) return { name, key: utf8Decode(decodeDataKey(dataKey).key) };
    }
    return undefined;
  }
}

function isPurgedEarly({ mode, changesMs }: Namespace): boolean {
  return mode !== 'siblings' && changesMs === undefined;
}
