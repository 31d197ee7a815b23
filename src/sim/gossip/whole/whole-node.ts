import type { ControlReply, ControlRequest, Hello } from '../../../core/messages.js';
import type { ClusterMetadata } from '../../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../../env/clock.js';
import type { Logger } from '../../../env/log.js';
import type { Random } from '../../../env/random.js';
import { versionOf, type EndpointState } from '../../../node/membership/endpoint-state.js';
import { FACT } from '../../../node/membership/fact-names.js';
import { Membership } from '../../../node/membership/membership.js';
import { assert } from '../../../stdx/assert.js';
import { factsOf, helloOf } from '../gossip-members.js';
import type { WholeTally } from './whole-tally.js';
import type { ControlHandler, WholeWire } from './whole-wire.js';

/** State shared by the nodes of a run. */
export interface WholeWorld {
  readonly clock: Clock;
  readonly wire: WholeWire;
  readonly tally: WholeTally;
  readonly metadata: ClusterMetadata;
}

const SILENT_LOG: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => SILENT_LOG,
};

/** A node's production membership subsystem on a simulated network. */
export class WholeNode implements ControlHandler {
  readonly hello: Hello;
  readonly #membership: Membership;

  constructor(node: number, random: Random, { clock, wire, tally, metadata }: WholeWorld) {
    this.hello = helloOf(node);
    this.#membership = new Membership({
      env: {
        clock,
        random,
        transport: {
          start: () => undefined,
          link: (address) => wire.link(this.hello, address),
          close: () => Promise.resolve(),
        },
        log: SILENT_LOG,
        metrics: tally,
        buggify: () => false,
      },
      self: this.hello,
      events: { emit: () => undefined },
      onEpochSeen: () => undefined,
      onPeerSeen: () => undefined,
    });
    this.#membership.setMembers(metadata);
    for (const [name, value] of factsOf(node)) this.#membership.setFact(name, value);
  }

  control(from: Hello, request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    return this.#membership.handleControl(from, request, remainingMs);
  }

  /** The node's own gossip state, with its first heartbeat. */
  async introduction(): Promise<EndpointState> {
    const nothing = { kind: 'gossip-digests', digests: [], complete: true, wallMs: 0 } as const;
    const reply = await this.control(this.hello, nothing, 1);
    assert(reply.kind === 'gossip-deltas', 'the reply to digests contains deltas');
    const [state] = reply.deltas;
    assert(state !== undefined, 'a node always knows itself');
    return { ...state, heartbeat: versionOf(state) + 1 };
  }

  /** Receives each peer's initial state directly from that peer. */
  async meet(introductions: readonly EndpointState[]): Promise<void> {
    for (const state of introductions) {
      const message = { kind: 'gossip-deltas', deltas: [state] } as const;
      if (state.nodeId !== this.hello.nodeId)
        await this.#membership.handleControl({ nodeId: state.nodeId }, message, 1);
    }
  }

  /** Starts gossip and failure detection. */
  start(): void {
    this.#membership.start();
  }

  /** Publishes the store sequence, as a node that accepts writes does every second. */
  stateSequence(sequence: number): void {
    this.#membership.setFact(FACT.sequence, String(sequence));
  }
}
