import '../../rpc/load-grpc.js';
import type { AdminCalls } from '../../core/admin-calls.js';
import type { RestoreCalls } from '../../core/backup/restore-calls.js';
import { adviseProgram } from '../../core/caller-advice.js';
import { COMMAND_AGENT } from '../../core/command-agent.js';
import type { KvError } from '../../core/errors.js';
import type { ChangesRequest, ChangesResult } from '../../core/feed/feed-messages.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import type { LeaseRequest, SnapshotLease } from '../../core/snapshot.js';
import type { LoginCalls } from '../../core/security/login-calls.js';
import type { RoutedCaller } from '../../core/security/routed-caller.js';
import type { SecurityCalls } from '../../core/security/security-views.js';
import type { UserCalls } from '../../core/security/user-views.js';
import { RedialPacer } from '../../env/redial-pacer.js';
import type { DialSecurity } from '../../rpc/dial-security.js';
import { GrpcAdminCalls, type AdminCaller } from '../../rpc/grpc-admin-calls.js';
import { grpcRestoreCalls } from '../../rpc/grpc-restore-calls.js';
import { KnownDescription } from '../../rpc/known-description.js';
import { loginCalls } from '../../rpc/login-calls.js';
import { securityCalls } from '../../rpc/security-calls.js';
import type { StaleWatch } from '../../rpc/stale-watch.js';
import type { StreamEnv } from '../../rpc/stream-link.js';
import { userCalls } from '../../rpc/user-calls.js';
import { assert } from '../../stdx/assert.js';
import type { SecurityOptions } from '../credentials.js';
import { checkOptions, FLAG, FUNCTION, TEXT, TIMEOUT } from '../input/arguments.js';
import type { AdmitsCluster, ClientConnection, ClientTransport, Endpoint } from '../transport.js';
import { actingCaller } from './acting-caller.js';
import { ClientChannel, type ChannelParts } from './client-channel.js';
import { ForwardingCaller } from './forwarding-caller.js';
import { OPERATION_CHANNEL } from './operation-channel.js';
import { changesPage, leaseCall, scanPage } from './scan-call.js';
import { dialSecurityOf, SECURITY_OPTIONS } from './security-options.js';
import { SessionStream, type SessionGroup } from './session-stream.js';
import type { SystemEnv } from './system-env.js';
import { TlsRenewal } from './tls-renewal.js';

const TRANSPORT_OPTIONS = {
  ...SECURITY_OPTIONS,
  onWarning: FUNCTION,
  agent: TEXT,
  dialMs: TIMEOUT,
  keepsAdvice: FLAG,
};

/** The client's gRPC transport: one connection per node, dialled on first use. */
export class GrpcClientTransport implements ClientTransport {
  /** @internal */
  readonly operationTracer = OPERATION_CHANNEL;
  readonly #env: StreamEnv & SystemEnv;
  readonly #dialMs: number | undefined;
  readonly #advise: ChannelParts['advise'];
  readonly #security: DialSecurity;
  readonly #renewal: TlsRenewal;
  readonly #group = { pending: 0 };
  readonly #watches = new Set<StaleWatch>();
  readonly #known = new KnownDescription();

  constructor(
    env: SystemEnv,
    options: SecurityOptions & {
      /** @internal */
      readonly agent?: string | undefined;
      /** Overrides the dial timeout of 2 s, and makes it final for a client with `failFast`. @internal */
      readonly dialMs?: number | undefined;
      /** For a router, whose clients reword the advice in an error themselves. @internal */
      readonly keepsAdvice?: boolean;
      readonly onWarning?: ((warning: KvError) => void) | undefined;
    } = {},
  ) {
    checkOptions(options, TRANSPORT_OPTIONS);
    this.#env = { ...env, redials: new RedialPacer(env.clock) };
    this.#dialMs = options.dialMs;
    const keepsAdvice = options.keepsAdvice ?? options.agent === COMMAND_AGENT;
    this.#advise = keepsAdvice ? (error) => error : adviseProgram;
    this.#security = { agent: options.agent, ...dialSecurityOf(options) };
    const warn = options.onWarning ?? this.warn.bind(this);
    this.#renewal = new TlsRenewal(this.#security.tls, options.loadTls, warn);
  }

  /** Calls `loadTls` now. */
  reloadTls(): Promise<void> {
    return this.#renewal.reload();
  }

  connect(endpoint: Endpoint, admits?: AdmitsCluster, signal?: AbortSignal): ClientConnection {
    return new GrpcClientConnection(endpoint, this.#env, {
      dialMs: this.#dialMs,
      security: this.#security,
      renewal: this.#renewal,
      group: this.#group,
      watches: this.#watches,
      known: this.#known,
      advise: this.#advise,
      admits,
      signal,
    });
  }

  warn({ message, code }: KvError): void {
    process.emitWarning(message, { code });
  }
}

/**
 * A gRPC connection to one node. Operations use a session stream, and admin requests use unary
 * calls.
 */
class GrpcClientConnection extends GrpcAdminCalls implements ClientConnection {
  readonly endpoint: Endpoint;
  readonly endsSilence = true;
  readonly restore: RestoreCalls;
  readonly security: SecurityCalls;
  readonly users: UserCalls;
  readonly logins: LoginCalls;
  readonly #env: SystemEnv;
  readonly #connection: ClientChannel;
  #session: SessionStream;
  /** Sessions that the server has asked to leave, and that may still await replies. */
  #leaving: readonly SessionStream[] = [];
  readonly #known: KnownDescription;
  readonly #unfollow: () => void;

  constructor(
    endpoint: Endpoint,
    env: StreamEnv & SystemEnv,
    {
      dialMs,
      admits,
      group,
      security,
      renewal,
      known,
      watches,
      advise,
      signal,
    }: Pick<ChannelParts, 'advise' | 'signal'> & {
      readonly dialMs?: number | undefined;
      readonly admits?: AdmitsCluster | undefined;
      readonly group?: SessionGroup | undefined;
      readonly security: DialSecurity;
      readonly renewal: TlsRenewal;
      readonly known: KnownDescription;
      readonly watches: Set<StaleWatch>;
    },
  ) {
    const connection = new ClientChannel(endpoint, {
      clock: env.clock,
      dialMs,
      security: () => ({ ...security, tls: renewal.tls }),
      watches,
      advise,
      signal,
      operationBytes: () => this.#session.pendingBytes(),
      isStarved: () => this.#session.isStarved(),
      // The old session would refuse the retries until its backoff ends.
      onReplaced: () => {
        const old = this.#session;
        this.#session = open();
        if (old.state() !== 'idle') this.#session.connect();
        old.end();
      },
    });
    super(connection, known);
    this.endpoint = endpoint;
    this.restore = grpcRestoreCalls(connection);
    this.security = securityCalls(connection);
    this.users = userCalls(connection);
    this.logins = loginCalls(connection);
    this.#env = env;
    this.#connection = connection;
    this.#known = known;
    const open = (): SessionStream =>
      new SessionStream(connection, env, { admits, group, onLeave, advise });
    const onLeave = (isIdle: boolean): void => {
      this.#leaving = [...this.#leaving, this.#session].filter((session) => session.isWaiting());
      connection.discard();
      this.#session = open();
      if (!isIdle) this.#session.connect();
    };
    this.#session = open();
    this.#unfollow = renewal.follow(() => this.#session.leave(this.state() === 'idle'));
  }

  state(): ReturnType<ClientConnection['state']> {
    return this.#session.state();
  }

  gathered(): number {
    return this.#session.gathered();
  }

  servesDirect(): boolean {
    return this.#session.servesDirect;
  }

  hasUnsent(): boolean {
    return this.#session.hasUnsent() || this.#leaving.some((session) => session.hasUnsent());
  }

  warmth(): number {
    return this.#session.warmth();
  }

  heardMs(): number {
    return this.#session.lastFrameMs;
  }

  routerDc(): string | undefined {
    return this.#session.routerDc;
  }

  connect(): void {
    this.#session.connect();
  }

  operate(
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): void {
    this.#session.operate(request, remainingMs, done);
    this.#connection.pingSoon();
    this.#connection.staleWatch.start();
  }

  scan(request: ScanRequest, timeoutMs: number): Promise<ScanResult> {
    return scanPage(this.#connection, request, timeoutMs);
  }

  changes(request: ChangesRequest, timeoutMs: number): Promise<ChangesResult> {
    return changesPage(this.#connection, request, timeoutMs);
  }

  lease(request: LeaseRequest, timeoutMs: number): Promise<SnapshotLease> {
    return leaseCall(this.#connection, request, timeoutMs);
  }

  through(node: string): AdminCalls {
    return new GrpcAdminCalls(
      new ForwardingCaller(this.#connection, node, this.#env.clock),
      this.#known,
    );
  }

  expectCluster(clusterId: () => string | undefined): void {
    this.#connection.expectedCluster = clusterId;
  }

  callerFor(caller: RoutedCaller | undefined): AdminCaller {
    return actingCaller(this.#connection, caller, this.#env.clock);
  }

  close(): void {
    this.#unfollow();
    for (const session of [this.#session, ...this.#leaving]) session.close();
    this.#connection.close();
  }
}

/** Returns the gRPC calls of a connection, with the rights of a router's client if one is given. @internal */
export function grpcCallerOf(
  node: ClientConnection,
  caller: RoutedCaller | undefined,
): AdminCaller {
  assert(node instanceof GrpcClientConnection, 'the connection is a gRPC connection');
  return node.callerFor(caller);
}
