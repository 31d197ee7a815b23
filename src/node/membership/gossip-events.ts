import type { EndpointDelta } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { isTombstone } from './departed.js';
import {
  compareIncarnations,
  factOf,
  type EndpointState,
  type Incarnation,
} from './endpoint-state.js';
import type { EndpointChange } from './endpoint-table.js';
import { FACT, STOPPING } from './fact-names.js';
import type { AppliedDeltas } from './gossip.js';
import type { LivenessWatch } from './liveness-watch.js';
import type { MemberList } from './member-list.js';

/** A node's identity as reported by gossip. */
export interface PeerSeen extends Incarnation {
  /** Durable sequence of the node's store, if reported. */
  readonly sequence: number | undefined;
  /** Latest epoch that the node has applied, if reported. */
  readonly epoch: number | undefined;
  /**
   * True if the report came from the node itself. Relayed gossip may be stale, so it can raise
   * known values but a lower value proves nothing. Only a different nonce for a known boot is
   * evidence from any source.
   */
  readonly direct: boolean;
}

export interface GossipEventsOptions {
  readonly self: Incarnation;
  readonly memberList: MemberList;
  readonly watch: LivenessWatch;
  readonly onEpochSeen: (epoch: number, nodeId: NodeId) => void;
  readonly onPeerSeen: (seen: PeerSeen) => void;
  readonly onRestart: (nodeId: NodeId) => void;
}

/** Translates gossip changes into liveness, address, epoch and identity updates. */
export class GossipEvents {
  readonly #options: GossipEventsOptions;
  /** The highest gossiped epoch, and a node that has it. */
  #newest: { readonly epoch: number; readonly nodeId: NodeId } | undefined;

  constructor(options: GossipEventsOptions) {
    this.#options = options;
  }

  onDeltas({ changes, aboutSelf, unknown }: AppliedDeltas, from: NodeId): void {
    for (const change of changes) this.#applyChange(change, from);
    for (const delta of aboutSelf) this.#checkOwnState(delta, from);
    for (const delta of unknown) this.#noteEpoch(delta, from);
  }

  /**
   * Requests the highest gossiped epoch again if it is not applied yet. Runs every round, because a
   * pull can fail.
   */
  remindOfEpoch(): void {
    const { memberList, onEpochSeen } = this.#options;
    if (this.#newest === undefined || this.#newest.epoch <= memberList.epoch()) return;
    onEpochSeen(this.#newest.epoch, this.#newest.nodeId);
  }

  #applyChange(change: EndpointChange, from: NodeId): void {
    const { memberList, watch } = this.#options;
    const { nodeId } = change.after;
    if (changesFact(change, FACT.epoch)) this.#noteEpoch(change.after, from);
    if (isTombstone(change.after)) {
      memberList.refreshAddress(nodeId);
      watch.markLeft(nodeId, 'removed');
      return;
    }
    if (change.started || changesFact(change, FACT.address)) memberList.refreshAddress(nodeId);
    if (change.started || changesFact(change, FACT.sequence)) this.#reportBoot(change.after, from);
    this.#evaluateLiveness(change, from);
  }

  #evaluateLiveness({ before, after, started, beat }: EndpointChange, from: NodeId): void {
    const { watch } = this.#options;
    const { nodeId } = after;
    if (started && before !== undefined)
      watch.emit(nodeId, {
        severity: 'info',
        reason: 'restarted',
        message: `restarted (boot ${after.boot})`,
      });
    if (factOf(after, FACT.status) === STOPPING) {
      watch.markLeft(nodeId, 'stops');
      return;
    }
    if (before !== undefined && after.boot > before.boot) this.#options.onRestart(nodeId);
    // The first relayed heartbeat may be the last one that the node ever sent, so it only sets a
    // baseline.
    const direct = from === nodeId;
    if (beat && (direct || before !== undefined)) watch.heartbeat(nodeId, direct);
  }

  /**
   * Detects gossip about a conflicting incarnation of this node, which means an old disk image here
   * or a clone elsewhere.
   */
  #checkOwnState(delta: EndpointDelta, from: NodeId): void {
    if (isTombstone(delta)) {
      this.#noteEpoch(delta, from);
      return;
    }
    const { self } = this.#options;
    if (delta.boot >= self.boot && compareIncarnations(delta, self) !== 0)
      this.#reportBoot(delta, from);
  }

  #reportBoot(state: EndpointState, from: NodeId): void {
    const { nodeId, boot, nonce } = state;
    const fact = factOf(state, FACT.sequence);
    const sequence = fact === undefined ? undefined : countOf(fact);
    const epoch = countOf(factOf(state, FACT.epoch) ?? '');
    const isDirect = from === nodeId;
    this.#options.onPeerSeen({ nodeId, boot, nonce, sequence, epoch, direct: isDirect });
  }

  #noteEpoch(state: EndpointState, from: NodeId): void {
    const epoch = countOf(factOf(state, FACT.epoch) ?? '') ?? 0;
    if (epoch <= Math.max(this.#newest?.epoch ?? 0, this.#options.memberList.epoch())) return;
    // Pull the epoch from the member that published it. For a removed or unknown node, pull from
    // the sender instead.
    const holder = this.#options.memberList.isOther(state.nodeId) ? state.nodeId : from;
    this.#newest = { epoch, nodeId: holder };
    this.#options.onEpochSeen(epoch, holder);
  }
}

function changesFact({ facts }: EndpointChange, name: string): boolean {
  return facts.some((fact) => fact.name === name);
}

/** Parses a non-negative integer from a peer, or returns undefined. */
function countOf(text: string): number | undefined {
  const value = Number(text);
  return text !== '' && Number.isSafeInteger(value) && value >= 0 ? value : undefined;
}
