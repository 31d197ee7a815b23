import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  isWrite,
  payloadBytes,
  resultValueBytes,
  type ClientResult,
} from '../../core/operations.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import { formatAddress } from '../../stdx/address.js';
import { shortened } from '../../stdx/nearest.js';
import { namesText } from '../../stdx/wording.js';
import type { Attempt } from '../operations/stall-detector.js';
import type { RoutedKey } from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import type { Connections } from './connections.js';
import type { RingCopy } from './ring-copy.js';
import type { RoutedNode, TokenMap } from './token-map.js';

/** The counters of a client that has a rack. They leave out headers, and traffic with routers. */
export interface RackStats {
  /** Bytes of values that came from nodes in the client's rack. */
  readonly rackReadBytes?: number;
  /** Bytes of values that came from nodes in other racks. */
  readonly crossRackReadBytes?: number;
  /** Bytes of written keys and values that went to nodes in other racks. */
  readonly crossRackWriteBytes?: number;
}

interface OwnRackParts {
  readonly name: string;
  readonly clock: Clock;
  /** A random number, so that the clients of a rack prefer different nodes. */
  readonly turn: number;
  readonly ring: RingCopy;
  readonly connections: Connections;
  readonly warn: (warning: KvError) => void;
  readonly isClosed: () => boolean;
}

/** How long a new client waits for the ring, and then for its first connections into its rack. */
const START = { ringMs: 1_000, dialMs: LIMITS.stallFailoverMs, stepMs: 2 };

/** Knows which nodes share the client's rack, and counts the bytes that cross racks. */
export class OwnRack {
  readonly #parts: OwnRackParts;
  readonly #stats = { rackReadBytes: 0, crossRackReadBytes: 0, crossRackWriteBytes: 0 };
  #nodes: readonly RoutedNode[] = [];
  /** Whether the node at each address is in this rack. */
  #byAddress: ReadonlyMap<string, boolean> = new Map();
  #byConnection = new WeakMap<ClientConnection, boolean | undefined>();
  #starting: Promise<void> | undefined;
  #isStarted = false;
  #hasWarned = false;

  constructor(parts: OwnRackParts) {
    this.#parts = parts;
  }

  /** The live nodes of this rack, in this client's order. */
  get nodes(): readonly RoutedNode[] {
    return this.#nodes;
  }

  get isStarted(): boolean {
    return this.#isStarted;
  }

  /** Racks of different data centres may share a name. */
  has({ rack, dc }: RoutedNode): boolean {
    return rack === this.#parts.name && dc === this.#parts.ring.dc;
  }

  /** Takes each new ring. Warns once if the rack has no node. */
  learn({ nodes }: TokenMap): void {
    const { name, ring, turn, warn } = this.#parts;
    const live = nodes.filter((node) => node.alive && this.has(node));
    this.#nodes = live.map((_, at) => live[(turn + at) % live.length]!);
    this.#byAddress = new Map(nodes.map((node) => [formatAddress(node.endpoint), this.has(node)]));
    this.#byConnection = new WeakMap();
    const racks = new Set(nodes.filter(({ dc }) => dc === ring.dc).map(({ rack }) => rack));
    if (this.#hasWarned || racks.size === 0 || racks.has(name)) return;
    this.#hasWarned = true;
    const fault = `data centre ${ring.dc} has no rack ${JSON.stringify(shortened(name))}`;
    const advice = adviceAbout(name, nodes);
    warn(new KvError('KV_CONFIG_INVALID', `${fault}, so reads use all racks; ${advice}`));
  }

  /**
   * Resolves once the client can use its rack, or has waited long enough. Otherwise a program that
   * makes only a few calls would send them all to its endpoints. Only the first call dials.
   */
  start(place?: RoutedKey): Promise<void> {
    return (this.#starting ??= this.#dial(place)
      .catch(expected)
      .then(() => {
        this.#isStarted = true;
      }));
  }

  /**
   * Counts a reply, and returns the time that the usual reply time should learn from it.
   *
   * Nearly all replies come from this rack, so a slow node there would come to look usual. Its time
   * therefore counts only up to that of the other racks, plus the transfer of the `pending` values.
   */
  record(attempt: Attempt, result: ClientResult, pending: number): number {
    const { connection, request, replyTime, sentMs } = attempt;
    const tookMs = this.#parts.clock.monotonicMs() - sentMs;
    const readBytes = resultValueBytes(result) ?? 0;
    const writeBytes = isWrite(request) ? payloadBytes(request) : 0;
    const isOwn = this.#leadsHere(connection);
    this.countRead(connection, readBytes);
    if (isOwn === false) {
      this.#stats.crossRackWriteBytes += writeBytes;
      if (result.direct?.declined === undefined) replyTime.elsewhere.add(tookMs);
    }
    if (isOwn !== true) return tookMs;
    const transferMs = ((readBytes + writeBytes) * (pending + 1)) / LIMITS.lateReplicaBytesPerMs;
    return Math.min(tookMs, replyTime.elsewhere.medianMs + transferMs / LIMITS.lateReplicaFactor);
  }

  countRead(connection: ClientConnection, bytes: number): void {
    const isOwn = this.#leadsHere(connection);
    if (isOwn !== undefined) this.#stats[isOwn ? 'rackReadBytes' : 'crossRackReadBytes'] += bytes;
  }

  stats(): RackStats {
    return this.#stats;
  }

  /** Undefined if the ring has no node at the connection's address. */
  #leadsHere(connection: ClientConnection): boolean | undefined {
    if (!this.#byConnection.has(connection))
      this.#byConnection.set(connection, this.#byAddress.get(formatAddress(connection.endpoint)));
    return this.#byConnection.get(connection);
  }

  /** @throws KvError, which the operation that follows will meet and report itself */
  async #dial(place: RoutedKey | undefined): Promise<void> {
    const { clock, ring, connections, isClosed } = this.#parts;
    await ring.known(START.ringMs);
    const { map } = ring;
    if (map === undefined || map.isFromRouter) return;
    const replicas = place === undefined ? [] : map.replicasOf(place.key, place.namespace);
    const first = new Set([
      ...replicas.filter((node) => this.#nodes.includes(node)),
      ...this.#nodes,
    ]);
    const dialled = [...first]
      .slice(0, LIMITS.clientDials)
      .map((node) => connections.to(node.endpoint));
    for (const connection of dialled) connection.connect?.();
    const isDialling = (): boolean => dialled.some((one) => one.state() === 'connecting');
    const endMs = clock.monotonicMs() + START.dialMs;
    while (isDialling() && !isClosed() && clock.monotonicMs() < endMs)
      await pause(clock, START.stepMs);
  }
}

/** Names the data centres that have the rack, or else the racks of all, because `dc` may be unset. */
function adviceAbout(name: string, nodes: readonly RoutedNode[]): string {
  const listed = (names: readonly string[]): string =>
    namesText([...new Set(names)].sort(), { separator: ', ' });
  const dcs = nodes.filter(({ rack }) => rack === name).map(({ dc }) => dc);
  if (dcs.length === 0) return `choose from ${listed(nodes.map(({ rack }) => rack))}`;
  return `it is in data centre ${listed(dcs)}: correct the rack or the data centre`;
}
