import { CALLER_ADVICE } from '../../core/caller-advice.js';
import { asKvError, KvError } from '../../core/errors.js';
import { isName } from '../../core/metadata/names.js';
import { Caller } from '../../core/security/caller.js';
import type { RoutedProof } from '../../core/security/rights.js';
import { parseProof, proofText } from '../../core/security/routed-caller.js';
import { tlsRequired } from '../../core/security/tls-required.js';
import type { Credentials } from '../../env/caller-access.js';
import type { Clock } from '../../env/clock.js';
import { credentialsIn, hasPassword, type CallerSource } from '../../server/login/authenticator.js';
import { networkOf } from '../../server/login/login-attempts.js';
import type { Inbound } from '../../server/tls/tls-inbound.js';
import { isAccepted, type ClientRights, type ProofRights } from './client-rights.js';
import { notReady, RouterCaller } from './router-caller.js';

export interface RouterAuthenticatorParts {
  readonly clock: Pick<Clock, 'wallMs'>;
  /** Undefined until the router has started. */
  readonly rights: () => ClientRights | undefined;
  readonly hasCertificate: boolean;
  readonly isGuarded: boolean;
  /** Reports a client that the router itself refuses. No node learns of it. */
  readonly refused: (host: string, why: string) => void;
}

/** A connection's latest login. Its parallel calls share one check. */
interface LastLogin {
  readonly header: string | undefined;
  caller: Caller | Promise<Caller>;
}

/** Far above the longest password, and far below the largest message that a node accepts. */
const PASSWORD_LENGTH_MAX = 16_384;

/** Verifies the certificates of a router's clients, and has nodes check their logins. */
export class RouterAuthenticator implements CallerSource {
  readonly #parts: RouterAuthenticatorParts;
  readonly #last = new WeakMap<Inbound, LastLogin>();

  constructor(parts: RouterAuthenticatorParts) {
    this.#parts = parts;
  }

  /** Only a connection's first call can be asynchronous. */
  identify(connection: Inbound, given: string | undefined): Caller | Promise<Caller> {
    const header = hasPassword(given) ? given : undefined;
    const last = this.#last.get(connection);
    if (last !== undefined && last.header === header && !this.hasExpired(connection)) {
      if (!(last.caller instanceof Caller) || last.caller.isAccepted()) return last.caller;
    }
    const caller = this.logIn(connection, header === undefined ? undefined : credentialsIn(header));
    const login: LastLogin = { header, caller };
    this.#last.set(connection, login);
    return caller instanceof Caller ? caller : caller.then((found) => (login.caller = found));
  }

  hasExpired({ certificate }: Inbound): boolean {
    return certificate !== undefined && certificate.expiresMs < this.#parts.clock.wallMs();
  }

  /** Logs in with a password, or else by the connection's certificate. A failed login has no rights. */
  logIn(connection: Inbound, credentials: Credentials | undefined): Caller | Promise<Caller> {
    const rights = this.#parts.rights();
    if (rights === undefined)
      return failed(connection, new KvError('KV_NOT_READY', 'the router is starting'));
    if (rights.refusal !== undefined) return failed(connection, notReady(rights.refusal));
    if (credentials !== undefined && connection.tls)
      return this.#withPassword(connection, credentials, rights);
    // In a cluster without security, the password may be meant for a proxy.
    if (credentials !== undefined && rights.cluster.stage !== 'off')
      return failed(connection, tlsRequired());
    return this.#withoutPassword(connection, rights);
  }

  #withoutPassword(connection: Inbound, rights: ClientRights): Caller | Promise<Caller> {
    const { address, host, tls, certificate, certificateError } = connection;
    const problem = this.hasExpired(connection)
      ? 'the certificate has expired'
      : certificateError?.message;
    if (problem !== undefined) {
      this.#parts.refused(host, problem);
      const message = `the router refused this client: ${problem}. ${CALLER_ADVICE.checkCertificate.command}, or ask an admin for a new certificate`;
      return failed(connection, new KvError('KV_FORBIDDEN', message));
    }
    const proof: RoutedProof =
      certificate === undefined
        ? { kind: 'none', tls }
        : { kind: 'certificate', subject: certificate };
    if (!this.#parts.hasCertificate) return new RouterCaller({ proof, address }, rights, undefined);
    const text = proofText(proof);
    const needsLogin = this.#parts.isGuarded && certificate === undefined;
    const known = needsLogin ? undefined : rights.find(text);
    if (known !== undefined) return new RouterCaller({ proof, address }, rights, known);
    // The node is asked in any case, so that it audits its own refusal.
    const checking = rights.check({ address, proof: text, user: '', password: '' }, address);
    const checked = callerOf(connection, rights, checking);
    if (!needsLogin) return checked;
    return checked.then((caller) => (caller.isAccepted() ? this.#refuse(connection) : caller));
  }

  /** Refuses a client without a login, although the cluster's stage would admit it. */
  #refuse(connection: Inbound): Caller {
    const why = 'a router beyond loopback requires a login, unless it runs with --insecure';
    this.#parts.refused(connection.host, why);
    const message = `${why}: ${CALLER_ADVICE.logIn.command}`;
    const error = new KvError('KV_FORBIDDEN', message, { reason: 'login-required' });
    return failed(connection, connection.tls ? error : tlsRequired());
  }

  async #withPassword(
    connection: Inbound,
    { user, password }: Credentials,
    rights: ClientRights,
  ): Promise<Caller> {
    const { address, host } = connection;
    const isPossible = isName(user) && password.length <= PASSWORD_LENGTH_MAX;
    const login = isPossible ? { user, password } : { user: '', password: '' };
    const checking = rights.check(
      { address, proof: '', ...login },
      `${login.user} ${networkOf(host)}`,
    );
    const caller = await callerOf(connection, rights, checking);
    if (caller.isAccepted()) connection.auth = 'password';
    return caller;
  }
}

async function callerOf(
  connection: Inbound,
  rights: ClientRights,
  checking: Promise<ProofRights>,
): Promise<Caller> {
  try {
    const checked = await checking;
    if (!isAccepted(checked.rights)) return failed(connection, asKvError(checked.rights.refusal));
    const login = { proof: parseProof(checked.proof), address: connection.address };
    return new RouterCaller(login, rights, checked);
  } catch (error) {
    return failed(connection, asKvError(error));
  }
}

function failed({ address }: Inbound, error: KvError): Caller {
  return new Caller({ kind: 'failed', error }, address, () => undefined);
}
