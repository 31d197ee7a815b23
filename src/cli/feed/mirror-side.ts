import type { KvClient } from '../../client/client.js';
import { isOutage } from '../../client/feed.js';
import type { Scan, ScanOptions } from '../../client/scan.js';
import type { Snapshot } from '../../client/snapshot.js';
import { expected, KvError } from '../../core/errors.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { transactionRefusal } from '../../core/transaction.js';
import { compareStamps, type Stamp } from '../../core/version/version.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import { compareBytes, utf8Encode } from '../../stdx/bytes.js';
import { countOf } from '../../stdx/wording.js';
import { clusterClock } from '../data/cluster-clock.js';
import type { KeyRecord, RecordValue } from '../data/records.js';
import { retryWhileLimited } from '../data/retry-while-limited.js';
import { storeRecord } from '../data/store-record.js';
import { hasSnapshots } from '../keys/one-moment.js';
import { cleanText } from '../output/show-key.js';

/** Each read may return the largest value, so this bounds the memory of a comparison. */
export const READS_AT_ONCE = 64;
/** The version of a key without a record. */
export const NO_STAMP: Stamp = { ms: 0, logical: 0 };
/** A mirror's write has a version at most this long after its last mark. */
export const COVERS_MS = 10_000;
const RETRY_MS = 500;
/** Reads renew a snapshot's lease. That of a mirror which has died ends after this time. */
const LEASE_MS = 60_000;

/** A key's values, with the version of its last write or deletion. */
export interface KeyCopy extends KeyRecord {
  readonly version: Stamp;
}

interface SideOptions {
  readonly client: KvClient;
  readonly namespace: string;
  /** Where the cluster is, such as `at 10.0.0.1:7400`. Clusters often have the same name. */
  readonly where?: string | undefined;
  /** Values without an expiry get the namespace's default TTL. */
  readonly appliesTtl?: boolean | undefined;
  /** The level of the writes. */
  readonly level?: string | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** If set, a request is repeated until the cluster's outage is over. */
  readonly onRetry?: ((error: KvError) => void) | undefined;
  /** If set, reads and scans use it. */
  readonly snapshot?: Snapshot | undefined;
}

/** The source or the target of a mirror. */
export class MirrorSide {
  readonly options: SideOptions;
  readonly cluster: Pick<DescribeView, 'cluster' | 'clusterId'>;
  /** A new namespace of the same name has another id. */
  readonly id: string;
  readonly title: string;
  #view: NamespaceView;
  #described: DescribeView;
  #nowMs: () => number;
  #describedMs: number;
  #written = NO_STAMP;

  /** @throws KvError */
  static async open(options: SideOptions): Promise<MirrorSide> {
    const { client, namespace } = options;
    const [described, { namespaces }] = await Promise.all([client.describe(), client.namespaces()]);
    return new MirrorSide(options, described, namespaceNamed(namespaces, namespace));
  }

  constructor(options: SideOptions, described: DescribeView, view: NamespaceView) {
    this.options = options;
    this.cluster = described;
    this.id = `${described.clusterId} ${view.id}`;
    const title = `namespace ${view.name} of cluster ${described.cluster} ${options.where ?? ''}`;
    this.title = cleanText(title.trimEnd());
    this.#view = view;
    this.#described = described;
    this.#nowMs = clusterClock(described, () => options.clock.wallMs());
    this.#describedMs = options.clock.monotonicMs();
  }

  /** The namespace's settings at the last `check`. */
  get view(): NamespaceView {
    return this.#view;
  }

  /** Whether the cluster is past the upgrade that brings snapshots and partial marks. */
  get hasSnapshots(): boolean {
    return hasSnapshots(this.#described);
  }

  get nodeCount(): number {
    return this.#described.nodes.length;
  }

  /** A level for reads that needs no more replicas than the writes do. */
  get ownLevel(): string {
    const { level = this.#view.defaultLevel } = this.options;
    return level === 'any' ? 'one' : level;
  }

  /** The lifetime that `store` gives to a value without an expiry. */
  get appliedTtlMs(): number | undefined {
    return this.options.appliesTtl === true ? this.#view.defaultTtlMs : undefined;
  }

  /** The cluster's time. */
  nowMs(): number {
    return this.#nowMs();
  }

  /**
   * Checks that this is still the same namespace. Requests would succeed in a new one of its name,
   * and the client follows a new cluster at the same addresses. A description grows with the
   * cluster, so one that is younger than `maxAgeMs` is trusted. @throws KvError
   */
  async check(role: 'source' | 'target', maxAgeMs = 0): Promise<void> {
    const { client, namespace, clock } = this.options;
    const { namespaces, epoch } = await this.ask(() => client.namespaces());
    const view = namespaces.find(({ name }) => name === namespace);
    const isSame = view?.id === this.#view.id;
    const hints = ['kv help mirror'];
    if (!isSame || clock.monotonicMs() - this.#describedMs >= maxAgeMs) {
      const described = await this.ask(() => client.describe());
      this.#refuseOthers([described]);
      this.#described = described;
      this.#nowMs = clusterClock(described, () => clock.wallMs());
      this.#describedMs = clock.monotonicMs();
    }
    if (isSame) this.#view = view;
    // A node that is behind has not heard of the namespace yet.
    if (isSame || epoch < this.#view.id) return;
    const [again, create] = view ? [' and created again', ''] : ['', 'create it, and '];
    const advice =
      role === 'source'
        ? 'the target may hold the only copy; to get the data back, mirror in the other direction'
        : `to make the target equal to the source, ${create}repeat the command with --mend`;
    const message = `${this.title} was dropped${again}: ${advice}`;
    throw new KvError('KV_NAMESPACE_UNKNOWN', message, { hints });
  }

  /** Runs a request. It waits for a rate limit, and with `onRetry` for an outage. @throws KvError */
  async ask<T>(request: () => Promise<T>, subject = () => this.title): Promise<T> {
    const { signal, onRetry } = this.options;
    for (;;) {
      try {
        return await retryWhileLimited(signal, request);
      } catch (cause) {
        if (signal.aborted) throw cause;
        const { code, message, hints, outcome } = expected(cause);
        const failure = new KvError(code, `${subject()}: ${message}`, { hints, outcome, cause });
        if (onRetry === undefined || !isOutage(expected(cause))) throw failure;
        // A client that has known only one node does not follow it, and reports an outage.
        this.#refuseOthers(await this.options.client.clusters());
        onRetry(failure);
        await this.pause(RETRY_MS);
      }
    }
  }

  /** @throws KvError KV_CLUSTER_MISMATCH if nodes have replied, and all belong to another cluster */
  #refuseOthers(nodes: readonly { readonly clusterId: string }[]): void {
    if (nodes.length === 0 || nodes.some((one) => one.clusterId === this.cluster.clusterId)) return;
    const message = `another cluster has replaced the one with ${this.title}: check the addresses, and repeat the command to learn how to continue`;
    throw new KvError('KV_CLUSTER_MISMATCH', message, { hints: ['kv help mirror'] });
  }

  pause(delayMs: number): Promise<void> {
    return pause(this.options.clock, delayMs, this.options.signal);
  }

  /** @throws KvError */
  snapshot(): Promise<Snapshot> {
    const { client, namespace, signal } = this.options;
    return client.snapshot({ namespace, signal, leaseMs: LEASE_MS });
  }

  /** Returns this side as a snapshot shows it. No read waits for an outage, which the snapshot may not outlast. */
  at(snapshot: Snapshot): MirrorSide {
    const options = { ...this.options, snapshot, onRetry: undefined };
    const side = new MirrorSide(options, this.#described, this.#view);
    side.#nowMs = this.#nowMs;
    return side;
  }

  scan({ level, ...options }: Pick<ScanOptions, 'prefix' | 'level' | 'cursor'>): Scan {
    const { client, namespace, signal, snapshot } = this.options;
    const own = { signal, ...options };
    return snapshot?.scan(own) ?? client.scan({ namespace, level, ...own });
  }

  /** @throws KvError */
  async read(
    key: Uint8Array,
    level = this.#view.mode === 'serial' ? undefined : 'quorum',
  ): Promise<KeyCopy> {
    const { client, namespace, signal, snapshot } = this.options;
    const { values, version } = await this.ask(
      () => snapshot?.get(key, { signal }) ?? client.get(key, { namespace, level, signal }),
    );
    return { key, values, version: version ?? NO_STAMP };
  }

  /** The nodes decide whether a value has expired, so no wrong clock here drops one. @throws KvError */
  async store(record: KeyRecord, beforeWrite?: () => Promise<void>): Promise<Stamp> {
    const target = {
      hasSiblings: this.#view.mode === 'siblings',
      ttlMs: this.#ownExpiry(record),
      beforeWrite,
      halted: this.options.signal,
      ...this.options,
    };
    const version = await this.ask(
      () => storeRecord(record, target),
      () => `the target did not store ${quoteBytes(record.key)}`,
    );
    return this.#noteWritten(version);
  }

  /** Whether `storeTogether` takes these records of a serial source. */
  fitsTransaction(records: readonly KeyRecord[]): boolean {
    const transaction = { conditions: [], writes: records.map(writeOf), id: undefined };
    return this.#view.mode === 'serial' && transactionRefusal(transaction) === undefined;
  }

  /** Stores records in one transaction. @throws KvError */
  async storeTogether(records: readonly KeyRecord[], beforeWrite: () => Promise<void>) {
    const { client, namespace, level, signal } = this.options;
    const writes = records.map((record) => {
      const expiresAtMs = record.values[0]?.expiresAtMs ?? this.#ownExpiry(record);
      return { ...writeOf(record), ...(record.values.length > 0 && { expiresAtMs }) };
    });
    const { version } = await this.ask(
      () => beforeWrite().then(() => client.transact({ writes }, { namespace, level, signal })),
      () => `the target did not store ${countOf(records.length, 'change')}`,
    );
    this.#noteWritten(version);
  }

  /** Keeps the default TTL from a value without an expiry, unless it is meant to apply. */
  #ownExpiry({ isLasting = false }: KeyRecord): 'never' | undefined {
    const applied = isLasting ? undefined : this.appliedTtlMs;
    return this.#view.defaultTtlMs === applied ? undefined : 'never';
  }

  #noteWritten(version: Stamp): Stamp {
    if (compareStamps(version, this.#written) > 0) this.#written = version;
    return version;
  }

  /** Leaves a mark, which is the deletion of a reserved key. @throws KvError */
  mark(name: string, beforeWrite?: () => Promise<void>): Promise<Stamp> {
    return this.store({ key: utf8Encode(name), values: [] }, beforeWrite);
  }

  /** Outside lww mode the nodes assign versions, and the clock of a mark's node may be behind. */
  async markInOrder(name: string): Promise<void> {
    const written = this.#written;
    const version = await this.mark(name);
    if (compareStamps(version, written) > 0) return;
    await this.pause(Math.min(written.ms - version.ms + 1, COVERS_MS));
    await this.mark(name);
  }

  /** Returns the version of a mark. @throws KvError */
  async markOf(name: string, level?: string): Promise<Stamp> {
    return (await this.read(utf8Encode(name), level)).version;
  }

  /** Whether `held` is what storing `wanted` here leaves, apart from values that are over at `atMs`. */
  holds(wanted: KeyRecord, held: KeyRecord, atMs: number): boolean {
    if (this.appliedTtlMs === undefined) return hasSameValues(wanted, held, atMs);
    const expiryOf = ({ value }: RecordValue): number =>
      held.values.find((one) => compareBytes(one.value, value) === 0)?.expiresAtMs ?? Infinity;
    const values = wanted.values.map((one) => ({
      value: one.value,
      expiresAtMs: one.expiresAtMs ?? Math.min(expiryOf(one), Number.MAX_SAFE_INTEGER),
    }));
    return hasSameValues({ key: wanted.key, values }, held, atMs);
  }
}

function writeOf({ key, values: [first] }: KeyRecord) {
  return first
    ? ({ kind: 'put', key, value: first.value, ttlMs: undefined } as const)
    : ({ kind: 'delete', key } as const);
}

/** Whether two keys have the same values and expiries, apart from values that are over at `atMs`. */
export function hasSameValues(a: KeyRecord, b: KeyRecord, atMs: number): boolean {
  const order = (x: RecordValue, y: RecordValue): number =>
    (x.expiresAtMs ?? 0) - (y.expiresAtMs ?? 0) || compareBytes(x.value, y.value);
  const live = ({ values }: KeyRecord): readonly RecordValue[] =>
    values.filter(({ expiresAtMs = Infinity }) => expiresAtMs > atMs).sort(order);
  const left = live(a);
  const right = live(b);
  return left.length === right.length && left.every((one, at) => order(one, right[at]!) === 0);
}
