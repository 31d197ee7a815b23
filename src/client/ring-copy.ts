import type { AdminCalls } from '../core/admin-calls.js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { DescribeView } from '../core/views/describe-views.js';
import type { Clock } from '../env/clock.js';
import type { Persistence } from './persistence.js';
import { TokenMap } from './token-map.js';
import type { ClientConnection } from './transport.js';

export interface RingCopyParts {
  readonly clock: Clock;
  /** The client's data centre. Defaults to that of the first endpoint to reply. */
  readonly dc: string | undefined;
  /** Tries each node in turn until one replies. @throws KvError */
  readonly ask: () => Promise<Told>;
  readonly persistence: Persistence;
  /** All candidate connections. */
  readonly connections: () => readonly ClientConnection[];
  /** Called with each newly adopted token map. */
  readonly taken: (map: TokenMap) => void;
}

/** The ring as one node sees it. */
export interface Told {
  readonly by: AdminCalls;
  readonly view: DescribeView;
}

/** How long the cached ring is used before a refresh. */
const FRESH_MS = 10_000;
/** Minimum interval between refreshes triggered by failures. */
const RETRY_MS = 500;
/** Number of other nodes queried to confirm a suspect view. The choice rotates. */
const SECOND_OPINIONS = 3;

/**
 * The client's cached view of the ring and node liveness. It never moves to an older epoch. A
 * report that half the cluster is down is checked with other nodes: a partitioned node sees all its
 * peers as down and would attract every operation.
 */
export class RingCopy {
  readonly #parts: RingCopyParts;
  /**
   * Data centre of each node that has replied. Keyed by connection, because an endpoint may differ
   * from the advertised address.
   */
  readonly #dcs = new WeakMap<AdminCalls, string>();
  #dc: string | undefined;
  #map: TokenMap | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;
  #asking: Promise<void> = Promise.resolve();
  #doubts = 0;

  constructor(parts: RingCopyParts) {
    this.#parts = parts;
    this.#dc = parts.dc;
  }

  get map(): TokenMap | undefined {
    return this.#map;
  }

  /** The client's data centre; unless configured, undefined until a node replies. */
  get dc(): string | undefined {
    return this.#dc;
  }

  /** Whether a connection is known to lead to the client's data centre. */
  isNear(connection: ClientConnection): boolean {
    const dc = this.#map?.dcOf(connection.endpoint) ?? this.#dcs.get(connection);
    return (dc ?? this.#map?.onlyDc) === this.#dc;
  }

  /** Refreshes the ring if it is stale or missing. */
  keepFresh(): void {
    this.#refresh(FRESH_MS);
  }

  /** Refreshes the ring after a failure that a newer one might avoid. */
  renew(): void {
    this.#refresh(RETRY_MS);
  }

  /** Resolves once the ring is known. @throws KvError if no node returns it in time */
  async known(timeoutMs: number): Promise<void> {
    await this.#parts.persistence.repeat((leftMs) => this.#fetched(leftMs), timeoutMs);
  }

  async #fetched(timeoutMs: number): Promise<void> {
    if (this.#map !== undefined) return;
    this.renew();
    const asking = this.#asking;
    await new Promise<void>((resolve, reject) => {
      const timer = this.#parts.clock.after(timeoutMs, () => {
        reject(new KvError('KV_UNREACHABLE', 'timed out fetching the ring'));
      });
      void asking.then(resolve, reject).finally(() => {
        timer.cancel();
      });
    });
  }

  #refresh(freshMs: number): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#askedMs < freshMs) return;
    this.#askedMs = nowMs;
    this.#asking = this.#look();
    this.#asking.catch(() => {
      // The refresh failed. Operations continue with the cached ring and report their own errors.
      this.#askedMs = nowMs - freshMs + RETRY_MS;
    });
  }

  async #look(): Promise<void> {
    const first = await this.#parts.ask();
    this.#place(first);
    const told = this.#isDoubtful(first.view)
      ? [first, ...(await this.#others(first.by))]
      : [first];
    // Compare epochs after the await: a concurrent refresh may have installed a newer one.
    const views = told
      .map(({ view }) => view)
      .filter((view) => view.clusterId === first.view.clusterId && !this.#isOlder(view));
    const [best] = views.toSorted((a, b) => livingIn(b) - livingIn(a) || b.epoch - a.epoch);
    if (best === undefined)
      throw new KvError('KV_UNREACHABLE', 'the nodes returned only outdated rings');
    this.#map = new TokenMap(best, this.#map);
    this.#parts.taken(this.#map);
  }

  #isDoubtful(view: DescribeView): boolean {
    return this.#isOlder(view) || livingIn(view) * 2 <= membersOf(view).length;
  }

  #isOlder(view: DescribeView): boolean {
    return this.#map?.isNewerThan(view) ?? false;
  }

  /** Fetches the views of other nodes, including nodes reported as down. */
  async #others(first: AdminCalls): Promise<readonly Told[]> {
    const others = this.#parts.connections().filter((connection) => connection !== first);
    const from = (this.#doubts++ * SECOND_OPINIONS) % Math.max(1, others.length);
    const asked = [...others.slice(from), ...others.slice(0, from)].slice(0, SECOND_OPINIONS);
    const told = await Promise.all(
      asked.map((by) =>
        by.describe(LIMITS.silentNodeAskMs).then(
          (view): readonly Told[] => [{ by, view }],
          // Ignore nodes that do not reply.
          () => [],
        ),
      ),
    );
    for (const one of told.flat()) this.#place(one);
    return told.flat();
  }

  #place({ by, view }: Told): void {
    const dc = view.nodes.find(({ nodeId }) => nodeId === view.nodeId)?.dc;
    if (dc === undefined) return;
    this.#dcs.set(by, dc);
    this.#dc ??= dc;
  }
}

function membersOf({ nodes }: DescribeView): DescribeView['nodes'] {
  return nodes.filter(({ membership }) => membership !== 'removed');
}

function livingIn(view: DescribeView): number {
  return membersOf(view).filter(({ liveness }) => liveness !== 'down').length;
}
