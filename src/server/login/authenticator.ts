import { CALLER_ADVICE } from '../../core/caller-advice.js';
import { asKvError, KvError } from '../../core/errors.js';
import { isName } from '../../core/metadata/names.js';
import { Caller, type MetadataSource } from '../../core/security/caller.js';
import { findUser, type Proof } from '../../core/security/rights.js';
import { stageOf } from '../../core/security/security-state.js';
import { tlsRequired } from '../../core/security/tls-required.js';
import type { Credentials } from '../../env/caller-access.js';
import type { Clock } from '../../env/clock.js';
import type { Inbound } from '../tls/tls-inbound.js';
import type { Passwords } from './passwords.js';

const BASIC = /^basic +/i;

interface AuthenticatorParts {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly metadata: MetadataSource;
  readonly passwords: Passwords;
}

/** Finds out who is calling, from a password or else from the connection's certificate. */
export interface CallerSource {
  /** Returns the caller, given the call's `authorization` header. A failed login has no rights. */
  identify(connection: Inbound, header: string | undefined): Caller | Promise<Caller>;
  /** Whether the connection's certificate has expired since its handshake. */
  hasExpired(connection: Inbound): boolean;
}

/** Checks the logins of a node's clients against its metadata. */
export class Authenticator implements CallerSource {
  readonly #parts: AuthenticatorParts;
  readonly #ofConnection = new WeakMap<Inbound, Caller>();
  readonly #lastLogin = new WeakMap<Inbound, { header: string; caller: Caller }>();

  constructor(parts: AuthenticatorParts) {
    this.#parts = parts;
  }

  /** Only a connection's first use of a password is asynchronous. */
  identify(connection: Inbound, header: string | undefined): Caller | Promise<Caller> {
    if (!hasPassword(header)) return this.#withoutPassword(connection);
    if (!connection.tls) {
      // In a cluster without security, the header may be meant for a proxy.
      if (stageOf(this.#parts.metadata()) === 'off') return this.#withoutPassword(connection);
      return this.#callerAt(connection, { kind: 'failed', error: tlsRequired() });
    }
    const last = this.#lastLogin.get(connection);
    if (last?.header === header && last.caller.isAccepted()) return last.caller;
    return this.#logIn(connection, header);
  }

  hasExpired({ certificate }: Inbound): boolean {
    return certificate !== undefined && certificate.expiresMs < this.#parts.clock.wallMs();
  }

  #withoutPassword(connection: Inbound): Caller {
    if (this.hasExpired(connection))
      return this.#callerAt(connection, badCertificate('the certificate has expired'));
    return this.#ofConnection.getOrInsertComputed(connection, () =>
      this.#callerAt(connection, proofOf(connection)),
    );
  }

  async #logIn(connection: Inbound, header: string): Promise<Caller> {
    const proof = await this.verify(credentialsIn(header), connection.host);
    const caller = this.#callerAt(connection, proof);
    if (caller.isAccepted()) {
      connection.auth = 'password';
      this.#lastLogin.set(connection, { header, caller });
    }
    return caller;
  }

  /** Checks a password that came from `host`, under the limits on logins. */
  async verify(
    { user: name, password }: Credentials,
    host: string,
  ): Promise<Extract<Proof, { kind: 'password' | 'failed' }>> {
    const metadata = this.#parts.metadata();
    if (metadata === undefined)
      return { kind: 'failed', error: new KvError('KV_NOT_READY', 'the node is starting') };
    if (!isName(name)) return wrongPassword();
    // An unknown name may be a password typed in the wrong place, so it is never passed on.
    const { name: user, password: stored } = findUser(metadata, name) ?? {};
    try {
      const login = { user: name, password, host };
      const matches = await this.#parts.passwords.verify(login, stored);
      if (!matches || stored === undefined) return wrongPassword(user);
      return { kind: 'password', user: name, salt: stored.salt };
    } catch (error) {
      return { kind: 'failed', user, error: asKvError(error) };
    }
  }

  #callerAt({ address }: Inbound, proof: Proof): Caller {
    return new Caller(proof, address, this.#parts.metadata);
  }
}

/** Whether an `authorization` header holds a user name and a password. */
export function hasPassword(header: string | undefined): header is string {
  return header !== undefined && BASIC.test(header);
}

export function credentialsIn(header: string): Credentials {
  const text = Buffer.from(header.replace(BASIC, ''), 'base64').toString();
  const user = text.slice(0, Math.max(0, text.indexOf(':')));
  return { user, password: text.slice(user.length + 1) };
}

function proofOf({ certificate, certificateError, tls }: Inbound): Proof {
  if (certificate !== undefined) return { kind: 'certificate', subject: certificate };
  if (certificateError !== undefined) return badCertificate(certificateError.message);
  return { kind: 'none', tls };
}

function badCertificate(problem: string): Proof {
  const message = `the node refused this client: ${problem}. ${CALLER_ADVICE.checkCertificate.command}, or ask an admin for a new certificate`;
  const error = new KvError('KV_FORBIDDEN', message, { reason: 'bad-certificate', brief: problem });
  return { kind: 'failed', error };
}

function wrongPassword(user?: string): Extract<Proof, { kind: 'failed' }> {
  const error = new KvError('KV_FORBIDDEN', 'wrong user name or password', {
    reason: 'wrong-password',
  });
  return { kind: 'failed', user, error };
}
