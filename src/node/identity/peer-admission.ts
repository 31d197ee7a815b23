import { KvError, refusesIdentity } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Hello } from '../../core/messages.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { type PeerRequestKind, refuseRequest } from '../../core/metadata/peer-rights.js';
import type { LogHistory } from '../../core/metadata/recoveries.js';
import type { EventSink, EventView } from '../../core/views/event-views.js';
import { LruCache } from '../../stdx/lru-cache.js';
import {
  validateHello,
  claimOf,
  refuseHistory,
  repeatedBootError,
  rollbackAdvice,
  type HelloCheck,
} from './hello-validation.js';
import type { PeerMemory, SeenStart, StartClaim } from './peer-memory.js';

export interface PeerAdmissionOptions {
  readonly own: () => Hello;
  readonly metadata: () => ClusterMetadata | undefined;
  readonly entryAt?: HelloCheck['entryAt'];
  readonly memory: PeerMemory;
  readonly events: EventSink;
  /**
   * Called when peers have seen a conflicting boot of this node. The node is a clone or runs from
   * an old image, and must stop.
   */
  readonly onOwnConflict: (error: KvError) => void;
}

/** The cached verdict on a connection's data requests, and what it was computed from. */
interface DataVerdict {
  readonly metadata: ClusterMetadata | undefined;
  readonly starts: number;
  readonly refusal: KvError | undefined;
}

/**
 * Rejects nodes of other clusters, removed nodes, clones and old disk images, based on hellos and
 * gossip.
 */
export class PeerAdmission {
  readonly #options: PeerAdmissionOptions;
  readonly #memory: PeerMemory;
  /**
   * Verdicts keyed by the connection's hello. Data requests are the hot path, and the inputs rarely
   * change.
   */
  readonly #dataVerdicts = new WeakMap<Hello, DataVerdict>();
  /** Connections to peers whose metadata log has forked. */
  readonly #forked = new WeakMap<Hello, KvError>();
  /**
   * Each node's latest admitted tentative hello. Its boot is recorded only once gossip shows the
   * same nonce, because a node gossips only after its peers have accepted it. See `Introduction`.
   */
  readonly #tentative = new LruCache<string, Hello>({ maxEntries: LIMITS.peersRemembered });
  /** The verdict on each node's latest hello, and the key under which it was reported. */
  readonly #reported = new LruCache<string, { event: string; refusal: KvError | undefined }>({
    maxEntries: LIMITS.peersRemembered,
  });

  constructor(options: PeerAdmissionOptions) {
    this.#options = options;
    this.#memory = options.memory;
  }

  /**
   * Validates a hello and returns undefined to admit the peer. A refusal emits one event per boot
   * of the peer.
   */
  admit(remote: Hello): KvError | undefined {
    const { own, metadata, entryAt, events } = this.#options;
    const seen = this.#memory.seen(remote.nodeId);
    const refusal = validateHello({ own: own(), remote, metadata: metadata(), entryAt, seen });
    // Do not record the boots of nodes in other clusters.
    const isForeign = refusal?.code === 'KV_CLUSTER_MISMATCH';
    if (remote.nodeId !== own().nodeId && !isForeign) this.#memory.observe(claimOf(remote));
    if (refusal === undefined && remote.lineage?.isTentative === true)
      this.#tentative.set(remote.nodeId, remote);
    // A refused peer reconnects every second, so report it only once.
    const event = refusal === undefined ? '' : `${refusal.code} ${remote.boot} ${remote.nonce}`;
    const known = this.#reported.get(remote.nodeId)?.event ?? '';
    this.#reported.set(remote.nodeId, { event, refusal });
    if (refusal !== undefined && event !== known)
      events.emit({ kind: 'transport', ...refusalEvent(refusal, remote, seen) });
    return refusal;
  }

  /** Returns the error if a node's latest hello came from a clone, an old image or a removed node. */
  identityRefusalOf(nodeId: string): KvError | undefined {
    const refusal = this.#reported.get(nodeId)?.refusal;
    return refusal !== undefined && refusesIdentity(refusal.code) ? refusal : undefined;
  }

  /**
   * Validates a request from an admitted peer, which may have been removed after its hello.
   */
  admitRequest(
    from: Hello,
    requestKind: PeerRequestKind,
    history?: LogHistory,
  ): KvError | undefined {
    const metadata = this.#options.metadata();
    const { entryAt } = this.#options;
    const forked =
      this.#forked.get(from) ??
      (history && refuseHistory({ name: from.name, history }, { metadata, entryAt }));
    if (forked !== undefined) {
      this.#refuseForked(from, forked);
      return forked;
    }
    // These two arrive on streams, whose hello is checked only once. They have the same verdict.
    if (requestKind !== 'data' && requestKind !== 'repair')
      return refuseRequest(from, metadata, requestKind);
    const known = this.#dataVerdicts.get(from);
    const starts = this.#memory.starts();
    if (known?.starts === starts && known.metadata === metadata) return known.refusal;
    const refusal = refuseRequest(from, metadata, requestKind) ?? this.#refuseReplaced(from);
    this.#dataVerdicts.set(from, { metadata, starts, refusal });
    return refusal;
  }

  /** Whether the cluster has continued without this peer, whose opinion therefore does not count. */
  isForgotten(nodeId: string): boolean {
    const metadata = this.#options.metadata();
    return metadata !== undefined && memberOf(metadata, nodeId)?.isForgotten === true;
  }

  /** Processes a gossiped boot claim about a peer or about this node. */
  onBootClaim(claim: StartClaim): void {
    if (claim.nodeId === this.#options.own().nodeId) {
      this.#onOwnClaim(claim);
      return;
    }
    const seen = this.#memory.seen(claim.nodeId);
    const { nonce, lineage } = this.#tentative.get(claim.nodeId) ?? {};
    // Gossip may add a node or update its known boot. It advances the boot only after an admitted
    // hello of that boot, which shows the sequence at its start. Otherwise a peer that an old image
    // has deceived could overwrite the record that would expose the image.
    if (seen === undefined || seen.boot === claim.boot) this.#memory.observe(claim);
    else if (lineage !== undefined && nonce === claim.nonce)
      this.#memory.observe({ ...claim, lineage: { ...lineage, isTentative: false } });
  }

  /**
   * Refuses data and repair requests from a process once a later boot of its node is known. A process that was
   * paused or cut off keeps its connections after a copy has taken its place. It lacks the copy's
   * writes, so it must not complete a quorum before gossip tells it to stop.
   */
  #refuseReplaced({ nodeId, name, boot }: Hello): KvError | undefined {
    if ((this.#memory.seen(nodeId)?.boot ?? 0) <= boot) return undefined;
    return new KvError('KV_NOT_READY', `a later process has started as ${name}`);
  }

  /** Refuses all further requests on a forked peer's connection, and reports it once. */
  #refuseForked(from: Hello, refusal: KvError): void {
    if (this.#forked.has(from)) return;
    this.#forked.set(from, refusal);
    this.#options.events.emit({
      kind: 'transport',
      severity: 'bad',
      message: `refused: ${refusal.message}`,
    });
  }

  #onOwnClaim(claim: StartClaim): void {
    const own = this.#options.own();
    if (claim.boot < own.boot || claim.nonce === own.nonce) return;
    this.#options.onOwnConflict(
      claim.boot === own.boot
        ? repeatedBootError(own)
        : new KvError(
            'KV_ROLLED_BACK',
            `this node is at boot ${own.boot}, but its peers have seen boot ${claim.boot}: ` +
              `it started from an old disk image, or a copy has taken its place. ${rollbackAdvice(own.name)}`,
            { highestBoot: claim.boot },
          ),
    );
  }
}

/**
 * Builds the event for a refusal. A running node normally learns of its removal this way and exits.
 * Restarting a removed node is a harmless mistake, so it is only a warning.
 */
function refusalEvent(
  { code, message }: KvError,
  { name, boot, nonce }: Hello,
  seen: SeenStart | undefined,
): Pick<EventView, 'severity' | 'message'> {
  const isRemoved = code === 'KV_IDENTITY_REMOVED';
  if (isRemoved && seen?.boot === boot && seen.nonce === nonce)
    return { severity: 'info', message: `${name} was notified that it is no longer a member` };
  return { severity: isRemoved ? 'warn' : 'bad', message: `refused: ${message}` };
}
