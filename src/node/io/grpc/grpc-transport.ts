import type { Socket } from 'node:net';
import type { KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { Hello } from '../../../core/messages.js';
import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import { HandshakeError } from '../../../core/security/handshake-error.js';
import type { Clock } from '../../../env/clock.js';
import type { Random } from '../../../env/random.js';
import { RedialPacer } from '../../../env/redial-pacer.js';
import type { LinkOptions, ReplaceableLink } from '../../../env/tls.js';
import type { PeerAddress, PeerHandler, Transport } from '../../../env/transport.js';
import { WINDOW_BYTES } from '../../../rpc/channel-options.js';
import { GrpcListener, type ListenerEnv } from '../../../server/grpc/grpc-listener.js';
import type { Inbound } from '../../../server/tls/tls-inbound.js';
import { formatAddress } from '../../../stdx/address.js';
import { assert } from '../../../stdx/assert.js';
import type { PeerGate } from '../../security/io/peer-gate.js';
import { GrpcPeerLink } from './peer-link.js';
import { addPeerService, type PeerNode } from './peer-serving.js';
import { PeerTraffic } from './peer-traffic.js';

/** Dependencies of the peer transport. */
export interface GrpcTransportEnv extends ListenerEnv {
  readonly clock: Clock;
  readonly random: Random;
  /** Without it, links are plain and any peer may send a hello. */
  readonly gate?: PeerGate | undefined;
  /** Returns a member's data centre. Traffic to other nodes is not counted. */
  readonly dcOf?: ((nodeId: NodeId) => string | undefined) | undefined;
}

/** The gRPC transport between nodes: one listener, and one link per peer. */
export class GrpcTransport implements Transport {
  readonly #env: GrpcTransportEnv;
  readonly #listener: GrpcListener;
  readonly #links = new Set<GrpcPeerLink>();
  readonly #redials: RedialPacer;
  readonly #traffic: PeerTraffic;
  #node: PeerNode | undefined;

  constructor(env: GrpcTransportEnv) {
    this.#env = env;
    this.#redials = new RedialPacer(env.clock);
    this.#traffic = new PeerTraffic(env.metrics, (nodeId) => env.dcOf?.(nodeId));
    const bounds = { receiveBytes: LIMITS.peerReceiveBytes, windowBytes: WINDOW_BYTES };
    const admits = (inbound: Inbound): boolean => env.gate?.admits(inbound) ?? true;
    this.#listener = new GrpcListener('peer', { ...env, admits }, bounds);
    addPeerService({ listener: this.#listener, clock: env.clock }, () => this.#node);
    env.metrics.gaugeFrom(
      { name: 'kv_peer_queued_bytes', help: 'Bytes queued towards all peers and not yet sent.' },
      () => [...this.#links].reduce((sum, link) => sum + link.queuedBytes(), 0),
    );
  }

  /**
   * Opens the peer port and resolves to its number. Peers get KV_NOT_READY until `start`.
   * @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID
   */
  listen(address: PeerAddress): Promise<number> {
    return this.#listener.listen(address);
  }

  start(handler: PeerHandler, hello: (to?: PeerAddress) => Hello): void {
    assert(this.#node === undefined, 'a transport is started once');
    this.#node = {
      handler,
      hello,
      authenticate: (call, sender) => {
        const refusal = this.#env.gate?.refuse(this.#listener.connectionOf(call), sender);
        if (refusal === undefined)
          for (const link of this.#links) if (link.address.nodeId === sender.nodeId) link.wake();
        return refusal;
      },
    };
  }

  /** Returns the open inbound connections. */
  connections(): Inbound[] {
    return this.#listener.connections();
  }

  link(address: PeerAddress, options: LinkOptions = { tls: false }): ReplaceableLink {
    const { gate } = this.#env;
    const node = this.#node;
    assert(node !== undefined, 'a transport is started before it creates links');
    const env = {
      clock: this.#env.clock,
      random: this.#env.random,
      redials: this.#redials,
      isStarved: () => this.#listener.pauses.isStarved,
      badFrames: this.#listener.badFrames,
      hello: () => node.hello(address),
      admit: (remote: Hello) => node.handler.admit(remote),
      refused: (error: KvError, by?: Hello) => {
        if (error.reason === 'tls-required') options.onTlsRequired?.();
        // `broken` reports a refused certificate, and only once.
        else if (error.code !== 'KV_FORBIDDEN') node.handler.refused(address, error, by);
      },
      broken: (error: KvError) => {
        if (error instanceof HandshakeError || error.code === 'KV_FORBIDDEN')
          gate?.dialFailed(formatAddress(address), error);
      },
      dial: () => gate?.dial(options.tls),
      onSocket: (socket: Socket) => {
        if (address.nodeId !== undefined) this.#traffic.watch(socket, address.nodeId);
      },
    };
    const link: GrpcPeerLink = new GrpcPeerLink(address, env, () => this.#links.delete(link));
    this.#links.add(link);
    return link;
  }

  close(): Promise<void> {
    for (const link of [...this.#links]) link.close();
    this.#listener.close();
    return Promise.resolve();
  }
}
