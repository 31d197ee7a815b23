import type { Hello } from '../core/messages.js';
import type { Random } from '../env/random.js';
import type { RedialPacer } from '../env/redial-pacer.js';
import type { PeerAddress, PeerHandler } from '../env/transport.js';
import type { SimProcess } from './sim-process.js';

/** A process that accepts peers at an address. */
export interface Listener {
  readonly redials: RedialPacer;
  readonly process: SimProcess;
  readonly handler: PeerHandler;
  readonly hello: (to?: PeerAddress) => Hello;
}

/** A message in flight. */
export interface Packet {
  readonly from: SimProcess;
  readonly to: SimProcess;
  /** Size, for bandwidth limits. */
  readonly bytes: number;
  /** Runs in the target process on arrival, which may happen twice or never. */
  readonly deliver: () => void;
}

/** One end of a connection. */
export interface Connection {
  belongsTo(process: SimProcess): boolean;
  /** True if it connects these two machines, in either direction. */
  joins(one: string, other: string): boolean;
  /** Breaks the connection after the link's latency if `process`, now gone, was its peer. */
  resetBy(process: SimProcess): void;
  /** Breaks the connection immediately. */
  broken(why: string): void;
}

/** The network operations that a link needs. */
export interface SimWire {
  readonly random: Random;
  /** Draws the latency of one message. */
  latencyMs(from: string, to: string): number;
  listenerAt(address: PeerAddress): Listener | undefined;
  /** Delivers a message after the link's latency, unless it is lost. */
  send(packet: Packet): void;
  forget(connection: Connection): void;
}

/** Size of a message without a significant payload. */
export const SMALL_BYTES = 128;
