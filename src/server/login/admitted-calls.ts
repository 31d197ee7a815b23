import type { Caller } from '../../core/security/caller.js';
import type { Clock } from '../../env/clock.js';
import { TaskGroup } from '../../env/task-group.js';
import type { Inbound } from '../tls/tls-inbound.js';

/** Time for the last replies to leave before a connection closes. New requests already fail. */
const GRACE_MS = 250;
/** How often connections are checked for certificates that have expired. */
const EXPIRY_CHECK_MS = 60_000;

/** An open stream. */
interface Stream {
  /** The connection's own caller. A router's connection outlives the logins of its clients. */
  readonly caller: Caller;
  /** Fails the stream if its caller has lost the right to it. */
  readonly review: () => void;
}

/** What a connection has been allowed to do. */
export interface AdmittedConnection {
  /** The caller of the latest call. */
  caller: Caller;
  /** Unary calls that have not been answered. One of them may be what locked its caller out. */
  pendingCalls: number;
  readonly streams: Set<Stream>;
}

interface AdmittedParts {
  readonly clock: Clock;
  readonly connections: () => readonly Inbound[];
  readonly hasExpired: (connection: Inbound) => boolean;
}

/** Ends the streams and connections of callers who were let in and are no longer accepted. */
export class AdmittedCalls {
  readonly #parts: AdmittedParts;
  readonly #admitted = new WeakMap<Inbound, AdmittedConnection>();
  readonly #closing = new Set<Inbound>();
  readonly #tasks: TaskGroup;
  #watchesExpiry = false;

  constructor(parts: AdmittedParts) {
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.clock);
  }

  admit(connection: Inbound, caller: Caller): AdmittedConnection {
    let admitted = this.#admitted.get(connection);
    if (admitted === undefined) {
      admitted = { caller, pendingCalls: 0, streams: new Set() };
      this.#admitted.set(connection, admitted);
      if (connection.certificate !== undefined) this.#watchExpiry();
    }
    admitted.caller = caller;
    return admitted;
  }

  /** Checks every connection against the current metadata. */
  review(): void {
    for (const connection of this.#parts.connections()) {
      const admitted = this.#admitted.get(connection);
      if (admitted === undefined) continue;
      const isLockedOut = [admitted, ...admitted.streams].some(
        ({ caller }) => !caller.isAccepted(),
      );
      for (const stream of admitted.streams) stream.review();
      if (this.#parts.hasExpired(connection)) connection.end();
      else if (isLockedOut && !this.#closing.has(connection)) this.#closeSoon(connection, admitted);
    }
  }

  stop(): void {
    this.#tasks.abort();
  }

  #closeSoon(connection: Inbound, admitted: AdmittedConnection): void {
    const isIdle = admitted.pendingCalls === 0;
    this.#tasks.after(GRACE_MS, () => {
      this.#closing.delete(connection);
      if (isIdle) connection.end();
      else this.#closeSoon(connection, admitted);
    });
    this.#closing.add(connection);
  }

  #watchExpiry(): void {
    if (!this.#watchesExpiry) this.#tasks.every(EXPIRY_CHECK_MS, () => this.review());
    this.#watchesExpiry = true;
  }
}
