import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';
import type { PeerLink } from '../../env/transport.js';
import type { ClockOffsets } from './clock-offset.js';
import type { ContactLog } from './contact-log.js';
import { sample, type Draw } from './peer-selection.js';

export interface ProberOptions {
  readonly clock: Clock;
  readonly draw: Draw;
  readonly linkTo: (nodeId: NodeId) => PeerLink | undefined;
  /** Returns the nodes that can probe the target for this one, over different network paths. */
  readonly helpers: (target: NodeId) => readonly NodeId[];
  readonly clocks: ClockOffsets;
  readonly contacts: ContactLog;
}

export type ProbeResult =
  | { readonly alive: true }
  | { readonly alive: false; readonly indirect: number };

/** Extra time for the round trip to the node that performs an indirect probe. */
const RELAY_MS = 100;

/**
 * Probes a node directly and then through other nodes, as in SWIM, so one bad network path does not
 * look like a failure.
 */
export class Prober {
  readonly #options: ProberOptions;
  #forOthers = 0;

  constructor(options: ProberOptions) {
    this.#options = options;
  }

  /**
   * Sends one direct probe and, if it fails, up to three indirect probes in parallel. Completes
   * within 1.1 s.
   */
  async probe(nodeId: NodeId): Promise<ProbeResult> {
    const { contacts } = this.#options;
    if (await this.probeDirectly(nodeId, GOSSIP_LIMITS.probeMs)) {
      contacts.recordProbe({ peer: nodeId, alive: true, helpers: [] });
      return { alive: true };
    }
    const others = this.#options.helpers(nodeId).filter((id) => id !== nodeId);
    const chosen = sample(others, GOSSIP_LIMITS.indirectProbes, this.#options.draw);
    const replies = await Promise.all(chosen.map((helper) => this.probeThrough(helper, nodeId)));
    const alive = replies.includes(true);
    contacts.recordProbe({
      peer: nodeId,
      alive,
      helpers: chosen.filter((_, i) => replies[i] === alive),
    });
    return alive ? { alive } : { alive, indirect: chosen.length };
  }

  /** Probes a node directly and samples its clock. Returns whether it replied. */
  async probeDirectly(nodeId: NodeId, timeoutMs: number): Promise<boolean> {
    const link = this.#options.linkTo(nodeId);
    if (link === undefined) return false;
    const sentMonoMs = this.#options.clock.monotonicMs();
    const reply = await orUndefined(link.control({ kind: 'probe' }, timeoutMs));
    if (reply?.kind !== 'alive') return false;
    // Another node may have taken over the address.
    if (link.remote()?.nodeId !== nodeId) return false;
    const receivedMonoMs = this.#options.clock.monotonicMs();
    this.#options.clocks.note(nodeId, {
      peerWallMs: reply.wallMs,
      ahead: reply.ahead,
      sentMonoMs,
      receivedMonoMs,
    });
    return true;
  }

  /**
   * Probes on behalf of another node.
   * @throws KvError KV_OVERLOADED if too many such probes are running
   */
  async probeFor(nodeId: NodeId, timeoutMs: number): Promise<boolean> {
    if (this.#forOthers >= GOSSIP_LIMITS.probesForOthers)
      throw new KvError('KV_OVERLOADED', 'too many indirect probes are in progress');
    this.#forOthers += 1;
    try {
      return await this.probeDirectly(nodeId, Math.min(timeoutMs, GOSSIP_LIMITS.probeMs));
    } finally {
      this.#forOthers -= 1;
    }
  }

  /** Returns whether `helper` reaches the node. */
  async probeThrough(helper: NodeId, nodeId: NodeId): Promise<boolean> {
    const link = this.#options.linkTo(helper);
    if (link === undefined) return false;
    const request = { kind: 'probe-for', nodeId, timeoutMs: GOSSIP_LIMITS.probeMs } as const;
    const reply = await orUndefined(link.control(request, GOSSIP_LIMITS.probeMs + RELAY_MS));
    return reply?.kind === 'probed' && reply.alive;
  }
}

/** Maps an expected failure (`KvError`) to undefined and rethrows bugs. */
async function orUndefined<T>(exchange: Promise<T>): Promise<T | undefined> {
  try {
    return await exchange;
  } catch (error) {
    if (error instanceof KvError) return undefined;
    throw error;
  }
}
