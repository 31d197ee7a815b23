import type { AdminCalls } from '../core/admin-calls.js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { DescribeView } from '../core/views/describe-views.js';
import type { Clock } from '../env/clock.js';
import { TokenMap } from './token-map.js';
import type { ClientConnection } from './transport.js';

export interface RingCopyParts {
  readonly clock: Clock;
  /** The data centre of the client; undefined: that of the first endpoint that answers. */
  readonly dc: string | undefined;
  /** Asks one node after the other, until one answers. @throws KvError */
  readonly ask: () => Promise<Told>;
  /** Every connection worth trying. */
  readonly connections: () => readonly ClientConnection[];
  /** Called with each copy that is taken. */
  readonly taken: (map: TokenMap) => void;
}

/** The ring as one node sees it. */
export interface Told {
  readonly by: AdminCalls;
  readonly view: DescribeView;
}

/** How long a copy is used before it is asked for again. */
const FRESH_MS = 10_000;
/** Failures ask for a new copy at most this often. */
const RETRY_MS = 500;
/** So many others are asked about a view that is in doubt, the next ones the next time. */
const SECOND_OPINIONS = 3;

/**
 * A client's copy of the ring, and of who is alive, never replaced by one of an older epoch. One node's word is not enough for half of
 * the cluster being down: a node that is cut off says so of all the others, and would draw every operation to itself.
 */
export class RingCopy {
  readonly #parts: RingCopyParts;
  /** Of the nodes that have answered, by the connection: an endpoint need not be the address that the cluster knows. */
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

  /** The data centre of the client; undefined until a node has answered. */
  get dc(): string | undefined {
    return this.#dc;
  }

  /** True when a connection is known to lead to the data centre of the client. */
  isNear(connection: ClientConnection): boolean {
    const dc = this.#map?.dcOf(connection.endpoint) ?? this.#dcs.get(connection);
    return (dc ?? this.#map?.onlyDc) === this.#dc;
  }

  /** Asks for a new copy when this one is old, or none. */
  keepFresh(): void {
    this.#refresh(FRESH_MS);
  }

  /** Asks for a new copy after a failure that it may avoid. */
  renew(): void {
    this.#refresh(RETRY_MS);
  }

  /** Resolves when there is a copy. @throws KvError when no node tells the ring in that time */
  async known(timeoutMs: number): Promise<void> {
    if (this.#map !== undefined) return;
    this.renew();
    const asking = this.#asking;
    await new Promise<void>((resolve, reject) => {
      const timer = this.#parts.clock.after(timeoutMs, () => {
        reject(new KvError('KV_UNREACHABLE', 'no node has told the ring in time'));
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
      // Nobody answered: operations go on with the copy there is, and their own errors say what is wrong.
      this.#askedMs = nowMs - freshMs + RETRY_MS;
    });
  }

  async #look(): Promise<void> {
    const first = await this.#parts.ask();
    this.#place(first);
    const told = this.#isDoubtful(first.view)
      ? [first, ...(await this.#others(first.by))]
      : [first];
    // Looked at only now: another answer may have brought a newer epoch.
    const views = told
      .map(({ view }) => view)
      .filter((view) => view.clusterId === first.view.clusterId && !this.#isOlder(view));
    const [best] = views.toSorted((a, b) => livingIn(b) - livingIn(a) || b.epoch - a.epoch);
    if (best === undefined) throw new KvError('KV_UNREACHABLE', 'only older rings were told');
    this.#map = new TokenMap(best, this.#map);
    this.#parts.taken(this.#map);
  }

  #isDoubtful(view: DescribeView): boolean {
    return this.#isOlder(view) || livingIn(view) * 2 <= membersOf(view).length;
  }

  #isOlder(view: DescribeView): boolean {
    return this.#map?.isNewerThan(view) ?? false;
  }

  /** What other nodes say, also those that are said to be down. */
  async #others(first: AdminCalls): Promise<readonly Told[]> {
    const others = this.#parts.connections().filter((connection) => connection !== first);
    const from = (this.#doubts++ * SECOND_OPINIONS) % Math.max(1, others.length);
    const asked = [...others.slice(from), ...others.slice(0, from)].slice(0, SECOND_OPINIONS);
    const told = await Promise.all(
      asked.map((by) =>
        by.describe(LIMITS.silentNodeAskMs).then(
          (view): readonly Told[] => [{ by, view }],
          // Who does not answer has no opinion.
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
