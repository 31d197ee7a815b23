import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { Clock } from '../../env/clock.js';
import { withinOrFail } from '../../env/within.js';
import { inForeground } from '../../pacing/incremental.js';
import type { RetryLoop } from '../operations/retry-loop.js';
import { isLocal, type RoutedKey } from '../policies/route-policy.js';
import type { ClientConnection, Endpoint } from '../transport.js';
import { TokenMap } from './token-map.js';

export interface RingCopyParts {
  readonly clock: Clock;
  /** The client's data centre. Defaults to that of its rack, or else of the first endpoint to reply. */
  readonly dc: string | undefined;
  readonly rack: string | undefined;
  /** Whether operations go to the replicas of their keys. Otherwise no key is ever looked up. */
  readonly routesByToken: boolean;
  /** The number of configured endpoints. */
  readonly endpoints: number;
  /** Tries each node in turn until one replies. @throws KvError */
  readonly fetch: () => Promise<NodeRingView>;
  readonly retryLoop: RetryLoop;
  /** All candidate connections. */
  readonly connections: () => readonly ClientConnection[];
  /** Called with each newly adopted token map. */
  readonly taken: (map: TokenMap) => void;
}

/** The ring as one node sees it. */
export interface NodeRingView {
  readonly by: ClientConnection;
  readonly view: DescribeView;
}

/** How long the cached ring is used before a refresh. */
const FRESH_MS = 10_000;
/** Minimum interval between refreshes triggered by failures. */
const RETRY_MS = 500;
/** Number of other nodes queried to confirm a suspect view. The choice rotates. */
const CONFIRMING_NODES = 3;

/**
 * The client's cached view of the ring and node liveness. It never moves to an older epoch. A
 * report that half the cluster is down is checked with other nodes: a partitioned node sees all its
 * peers as down and would attract every operation.
 */
export class RingCopy {
  readonly #parts: RingCopyParts;
  /**
   * Data centre of each node that has replied. Keyed by the connection's endpoint, which may differ
   * from the advertised address.
   */
  readonly #dcs = new WeakMap<Endpoint, string>();
  #dc: string | undefined;
  #map: TokenMap | undefined;
  #latest: TokenMap | undefined;
  #fetchedMs = Number.NEGATIVE_INFINITY;
  #fetching: Promise<void> = Promise.resolve();
  #confirmations = 0;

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
    const dc =
      connection.routerDc?.() ??
      this.#map?.dcOf(connection.endpoint) ??
      this.#dcs.get(connection.endpoint);
    return (dc ?? this.#map?.onlyDc) === this.#dc;
  }

  /**
   * Whether a request's level is a local one, which only the client's data centre may coordinate.
   * The default of a namespace that the ring lacks may be one, so it counts as local.
   */
  staysLocal({ namespace, level }: RoutedKey): boolean {
    if (level !== '') return isLocal(level);
    const map = this.#map;
    if (map === undefined || map.onlyDc !== undefined) return false;
    const name = namespace || 'default';
    return map.modeOf(name) === undefined || isLocal(map.defaultLevelOf(name) ?? '');
  }

  /**
   * Keeps the ring fresh if a request at this level needs it. Returns whether the request must wait
   * for a first ring, because it could otherwise leave the client's data centre.
   */
  prepareFor(level: string): boolean {
    const { dc, rack = '', routesByToken, endpoints } = this.#parts;
    const mustKnow = level === '' ? dc !== undefined || rack !== '' : isLocal(level);
    if (routesByToken || mustKnow || (level === '' && endpoints > 1)) this.keepFresh();
    return mustKnow && this.#map === undefined;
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
    await this.#parts.retryLoop.repeat((leftMs) => this.#fetched(leftMs), timeoutMs);
  }

  /** Returns an error if the ring has no node in the client's data centre. `option` names its setting. */
  dcRefusal(option: string): KvError | undefined {
    const dcs = new Set(this.#map?.nodes.map((node) => node.dc));
    const dc = this.#dc ?? '';
    if (dcs.has(dc)) return undefined;
    const message = `the cluster has no node in data centre ${dc}; set ${option} to one of ${[...dcs].join(', ')}`;
    return new KvError('KV_CONFIG_INVALID', message);
  }

  async #fetched(timeoutMs: number): Promise<void> {
    if (this.#map !== undefined) return;
    this.renew();
    const late = (): KvError => new KvError('KV_UNREACHABLE', 'timed out fetching the ring');
    await withinOrFail(this.#parts.clock, { ms: timeoutMs, late }, this.#fetching);
  }

  #refresh(freshMs: number): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#fetchedMs < freshMs) return;
    this.#fetchedMs = nowMs;
    this.#fetching = this.#fetch();
    this.#fetching.catch(() => {
      // The refresh failed. Operations continue with the cached ring and report their own errors.
      this.#fetchedMs = nowMs - freshMs + RETRY_MS;
    });
  }

  async #fetch(): Promise<void> {
    const first = await this.#parts.fetch();
    this.#place(first);
    const chosen = this.#isSuspect(first.view)
      ? [first, ...(await this.#others(first.by))]
      : [first];
    // Compare epochs after the await: a concurrent refresh may have installed a newer one.
    const views = chosen
      .map(({ view }) => view)
      .filter((view) => view.clusterId === first.view.clusterId && !this.#isOlder(view));
    const [best] = views.toSorted((a, b) => livingIn(b) - livingIn(a) || b.epoch - a.epoch);
    if (best === undefined)
      throw new KvError('KV_UNREACHABLE', 'the nodes returned only outdated rings');
    if (this.#map?.isOf(best) === true) return;
    // Operations use the old map meanwhile. Concurrent refreshes share the work on an equal ring.
    const map = (this.#latest = new TokenMap(best, this.#latest));
    if (this.#parts.routesByToken) await inForeground(this.#parts.clock, map.place());
    // A later refresh may have finished first.
    if (this.#isOlder(best) || this.#map === this.#latest) return;
    this.#map = map;
    this.#parts.taken(this.#map);
  }

  #isSuspect(view: DescribeView): boolean {
    return this.#isOlder(view) || livingIn(view) * 2 <= membersOf(view).length;
  }

  #isOlder(view: DescribeView): boolean {
    return this.#map?.isNewerThan(view) ?? false;
  }

  /** Fetches the views of other nodes, including nodes reported as down. */
  async #others(first: ClientConnection): Promise<readonly NodeRingView[]> {
    const others = this.#parts.connections().filter((connection) => connection !== first);
    const from = (this.#confirmations++ * CONFIRMING_NODES) % Math.max(1, others.length);
    const queried = [...others.slice(from), ...others.slice(0, from)].slice(0, CONFIRMING_NODES);
    const confirming = await Promise.all(
      queried.map((by) =>
        by.describe(LIMITS.silentNodeProbeMs).then(
          (view): readonly NodeRingView[] => [{ by, view }],
          // Ignore nodes that do not reply.
          () => [],
        ),
      ),
    );
    for (const one of confirming.flat()) this.#place(one);
    return confirming.flat();
  }

  #place({ by, view }: NodeRingView): void {
    const dc = view.routerDc ?? view.nodes.find(({ nodeId }) => nodeId === view.nodeId)?.dc;
    if (dc === undefined) return;
    this.#dcs.set(by.endpoint, dc);
    this.#dc ??= dcOfRack(view, this.#parts.rack) ?? dc;
  }
}

/** Returns the data centre that alone has this rack. A client of routers has no use for a rack. */
function dcOfRack(view: DescribeView, rack: string | undefined): string | undefined {
  if (view.routerDc !== undefined) return undefined;
  const [first, ...others] = membersOf(view).filter((node) => node.rack === rack);
  return others.every(({ dc }) => dc === first?.dc) ? first?.dc : undefined;
}

function membersOf({ nodes }: DescribeView): DescribeView['nodes'] {
  return nodes.filter(({ membership }) => membership !== 'removed');
}

function livingIn(view: DescribeView): number {
  return membersOf(view).filter(({ liveness }) => liveness !== 'down').length;
}
