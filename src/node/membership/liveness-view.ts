import type { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS, scaledMs } from '../../core/gossip-limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { isRefusal, linkFailureOf } from '../../core/views/link-failures.js';
import type { PeerLivenessView } from '../../core/views/node-views.js';
import type { Clock } from '../../env/clock.js';
import type { PeerLinkFailure } from '../services.js';
import { factOf } from './endpoint-state.js';
import type { EndpointTable } from './endpoint-table.js';
import { FACT } from './fact-names.js';
import type { LivenessWatch } from './liveness-watch.js';
import type { MemberList } from './member-list.js';
import type { PeerLinks } from './peer-links.js';

export interface LivenessViewParts {
  readonly clock: Clock;
  readonly self: { readonly nodeId: NodeId; readonly name: string };
  readonly table: EndpointTable;
  readonly links: PeerLinks;
  readonly memberList: MemberList;
  readonly watch: LivenessWatch;
  /** Returns how far a peer's clock is ahead of the local clock, in ms. */
  readonly clockOffsetOf: (nodeId: NodeId) => number | undefined;
  readonly intervalMs: number;
  readonly identityRefusalOf: ((nodeId: NodeId) => KvError | undefined) | undefined;
}

/** Combines gossip, probe and link data into this node's view of every node, including itself. */
export class LivenessView {
  readonly #parts: LivenessViewParts;
  readonly #startMs: number;

  constructor(parts: LivenessViewParts) {
    this.#parts = parts;
    this.#startMs = parts.clock.monotonicMs();
  }

  /** Returns the view of every node, this node first. */
  all(): readonly PeerLivenessView[] {
    const { self, watch } = this.#parts;
    const ids = [self.nodeId, ...watch.liveness().map(([id]) => id)];
    return ids.flatMap((id) => this.of(id) ?? []);
  }

  /** Returns the view of one node, or undefined if it is not monitored. */
  of(nodeId: NodeId): PeerLivenessView | undefined {
    const { self, table, links, memberList, watch, clockOffsetOf } = this.#parts;
    if (nodeId === self.nodeId) return this.#own();
    const diagnosis = watch.diagnose(nodeId);
    if (diagnosis === undefined) return undefined;
    const state = table.get(nodeId);
    const stated = state === undefined ? undefined : factOf(state, FACT.release);
    return {
      nodeId,
      name: memberList.nameOf(nodeId),
      liveness: diagnosis.liveness,
      forMs: diagnosis.forMs,
      reason: diagnosis.reason,
      hasLeft: diagnosis.hasLeft,
      boot: state?.boot ?? 0,
      heartbeat: state?.heartbeat ?? 0,
      heartbeatAgeMs: diagnosis.silentMs,
      phi: state === undefined ? undefined : diagnosis.phi,
      roundTripMs: links.existing(nodeId)?.roundTripMs(),
      clockOffsetMs: clockOffsetOf(nodeId),
      release: stated ?? memberList.member(nodeId)?.release ?? '',
    };
  }

  /** Returns why the link to a peer fails, if it does. */
  linkFailure(nodeId: NodeId): PeerLinkFailure | undefined {
    const { clock, self, links, watch, intervalMs, identityRefusalOf } = this.#parts;
    const failure = links.existing(nodeId)?.failure();
    if (failure === undefined) return undefined;
    const forMs = clock.monotonicMs() - failure.sinceMs;
    // A peer exits when its identity is refused, so the link shows only that nothing listens.
    // Report the refusal instead, which is the cause.
    const view = {
      forMs,
      ...linkFailureOf(identityRefusalOf?.(nodeId) ?? failure.error, self.name),
    };
    if (isRefusal(view)) return { isLasting: forMs >= GOSSIP_LIMITS.refusedLinkMs, ...view };
    const peer = watch.diagnose(nodeId);
    // A link needs up to a second to redial, however fast the gossip is.
    const minMs = Math.max(GOSSIP_LIMITS.brokenLinkMs / 2, scaledMs('brokenLinkMs', intervalMs));
    const isLasting =
      peer?.liveness === 'up' && Math.min(peer.forMs, forMs - peer.silentMs) >= minMs;
    return { isLasting, ...view };
  }

  #own(): PeerLivenessView {
    const { clock, self, table } = this.#parts;
    const own = table.self();
    return {
      nodeId: self.nodeId,
      name: self.name,
      liveness: 'up',
      forMs: clock.monotonicMs() - this.#startMs,
      reason: 'this node',
      boot: own.boot,
      heartbeat: own.heartbeat,
      heartbeatAgeMs: 0,
      phi: undefined,
      roundTripMs: undefined,
      clockOffsetMs: undefined,
      release: factOf(own, FACT.release) ?? '',
    };
  }
}
