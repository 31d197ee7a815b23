import type {
  ControlReply,
  ControlRequest,
  DataReply,
  DataRequest,
  Hello,
  MetaReply,
  MetaRequest,
} from '../../core/messages.js';
import type { RepairReply, RepairRequest } from '../../core/repair/repair-messages.js';
import type { SecurityStage } from '../../core/security/security-state.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { NodeTls, ReplaceableLink } from '../../env/tls.js';
import type {
  ForwardCall,
  LinkFailure,
  LinkState,
  PeerAddress,
  PeerLink,
} from '../../env/transport.js';

export interface SwitchingParts {
  readonly clock: Clock;
  readonly tls: Pick<NodeTls, 'link' | 'generation'>;
  readonly stage: () => SecurityStage;
  readonly closed: (link: SwitchingLink) => void;
}

/** A link and the generation of the certificate that it presents. */
interface DialledLink {
  readonly link: ReplaceableLink;
  readonly generation: number;
}

const PLAIN = 0;
/** Polling interval while a link connects or drains. */
const STEP_MS = 50;

/**
 * A link to one peer that follows the stage and the node's certificate without failing a request.
 * The new link connects first and then takes all new requests. The old one closes when its last
 * request has ended, which the request's deadline bounds.
 */
export class SwitchingLink implements PeerLink {
  readonly address: PeerAddress;
  readonly #parts: SwitchingParts;
  readonly #draining = new Set<ReplaceableLink>();
  #current: DialledLink;
  #next: DialledLink | undefined;
  #timer: Timer | undefined;
  /** The peer requires TLS, so one of the two nodes has missed a change of stage. */
  #wasRefused = false;
  #closed = false;

  constructor(address: PeerAddress, parts: SwitchingParts) {
    this.address = address;
    this.#parts = parts;
    this.#current = this.#dial();
  }

  connect(): void {
    this.#current.link.connect();
  }

  state(): LinkState {
    return this.#current.link.state();
  }

  failure(): LinkFailure | undefined {
    return this.#current.link.failure();
  }

  remote(): Hello | undefined {
    return this.#current.link.remote();
  }

  roundTripMs(): number | undefined {
    return this.#current.link.roundTripMs();
  }

  queuedBytes(): number {
    return this.#current.link.queuedBytes();
  }

  data(request: DataRequest, remainingMs: number, done: (reply: DataReply) => void): void {
    this.#current.link.data(request, remainingMs, done);
  }

  forward(call: ForwardCall, done: (reply: DataReply) => void): void {
    this.#current.link.forward(call, done);
  }

  control(request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    return this.#current.link.control(request, remainingMs);
  }

  meta(request: MetaRequest, remainingMs: number): Promise<MetaReply> {
    return this.#current.link.meta(request, remainingMs);
  }

  repair(request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    return this.#current.link.repair(request, remainingMs);
  }

  /** Replaces the link if the stage, this node's certificate or its trust in the peer has changed. */
  follow(): void {
    if (this.#closed) return;
    if (this.#parts.stage() !== 'off') this.#wasRefused = false;
    const wanted = this.#wantedGeneration();
    if (this.#next?.generation !== wanted || !this.#next.link.isTrusted()) {
      this.#next?.link.close();
      this.#next = undefined;
    }
    if (this.#current.generation !== wanted || !this.#current.link.isTrusted()) {
      this.#next ??= this.#dial();
      this.#next.link.connect();
    }
    this.#advance();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    for (const link of [this.#current.link, this.#next?.link, ...this.#draining]) link?.close();
    this.#parts.closed(this);
  }

  #wantedGeneration(): number {
    const { stage, tls } = this.#parts;
    return stage() === 'off' && !this.#wasRefused ? PLAIN : tls.generation();
  }

  #dial(): DialledLink {
    const generation = this.#wantedGeneration();
    const link = this.#parts.tls.link(this.address, {
      tls: generation !== PLAIN,
      onTlsRequired: () => {
        if (this.#wasRefused || this.#parts.stage() !== 'off') return;
        this.#wasRefused = true;
        this.follow();
      },
    });
    return { link, generation };
  }

  #advance(): void {
    if (this.#next !== undefined && this.#takesOver(this.#next.link)) {
      this.#draining.add(this.#current.link);
      this.#current = this.#next;
      this.#next = undefined;
    }
    for (const link of this.#draining) {
      if (link.isBusy()) continue;
      this.#draining.delete(link);
      link.close();
    }
    this.#timer?.cancel();
    if (this.#closed || (this.#next === undefined && this.#draining.size === 0)) return;
    this.#timer = this.#parts.clock.after(STEP_MS, () => {
      this.#advance();
    });
  }

  #takesOver(next: ReplaceableLink): boolean {
    const { link, generation } = this.#current;
    if (next.state() === 'ready' || link.state() === 'broken' || !link.isTrusted()) return true;
    // Keep a working TLS link if the peer rejects the new certificate. Give up a plain link even if
    // the handshake fails, or an attacker could keep the traffic readable by blocking TLS.
    return generation === PLAIN && (this.#wasRefused || next.state() === 'broken');
  }
}
