import type { EventEmitter } from 'node:events';
import type { Metadata } from '@grpc/grpc-js';
import { asKvError, KvError } from '../../core/errors.js';
import type { AdminCall } from '../../core/messages.js';
import { authorize, authorizeNeed } from '../../core/security/authorize.js';
import { Caller, type MetadataSource } from '../../core/security/caller.js';
import { admittedCaller, type AdmittedCaller } from '../../core/security/requester.js';
import type { Proof } from '../../core/security/rights.js';
import type { Credentials } from '../../env/caller-access.js';
import type { Clock } from '../../env/clock.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import type { ForwardRequest, ForwardResponse } from '../../generated/kv/v1/admin.js';
import { KvService } from '../../generated/kv/v1/kv.js';
import { staleInput } from '../../measures/pause-watch.js';
import { VIEW, type Rule } from '../../rpc/access-rule.js';
import { claimIn } from '../../rpc/caller-header.js';
import { CLUSTER_HEADER } from '../../rpc/channel-options.js';
import { assert } from '../../stdx/assert.js';
import { AdmittedCalls, type AdmittedConnection } from '../login/admitted-calls.js';
import type { CallerSource } from '../login/authenticator.js';
import { RoutedCallers } from '../login/routed-callers.js';
import type { Inbound } from '../tls/tls-inbound.js';
import { ACCESS_RULES, needOf } from './access-rules.js';
import { deductWait } from './call-deadline.js';
import type { CallObserver, ObservedCall } from './call-observer.js';
import { failure } from './failure.js';
import { forwardedCallOf, methodName, outcomeIn, type RequestedCall } from './forwarded-call.js';
import type { ServerCall, GrpcListener } from './grpc-listener.js';
import { boundedDeserializer, EncodedRequest } from './large-requests.js';
import { StreamQuota } from './stream-quota.js';

interface GateParts {
  readonly listener: GrpcListener;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly metadata: MetadataSource;
  /** Empty until the server belongs to a cluster. */
  readonly clusterId: () => string;
  readonly notStarted?: (() => KvError | undefined) | undefined;
  readonly isRouter?: boolean;
  readonly maxClients?: number | undefined;
  readonly authenticator: CallerSource;
  readonly observer: CallObserver | undefined;
}

/** Their responses name the cluster, so that a client can follow one that was created again. */
const NAMING_METHODS = new Set(['Describe', 'Session', 'Status', 'Watch']);

/** What the four kinds of gRPC call have in common. */
interface AnyCall extends ServerCall, EventEmitter {
  readonly metadata: Metadata;
  readonly cancelled: boolean;
  request?: unknown;
  getDeadline(): Date | number;
}

type Respond = (error: Error | null, response?: unknown) => void;

/** `respond` is absent if the method answers with a stream. */
type Handler = (call: AnyCall, respond?: Respond) => void;

/** One call on its way to its handler. */
interface Arrival {
  readonly method: string;
  readonly rule: Rule;
  readonly handler: Handler;
  readonly call: AnyCall;
  readonly respond: Respond | undefined;
  /** The longest pause of this process through which a unary call may have waited. */
  readonly pausedMs: number;
}

/**
 * Stands before every handler of the client port: it identifies the caller, applies the method's
 * rule and tells the observer. Create it before adding services to the listener.
 */
export class AccessGate {
  readonly #parts: GateParts;
  readonly #callers = new WeakMap<ServerCall, AdmittedCaller>();
  readonly #refusals: Readonly<Record<'login' | 'role', Counter>>;
  readonly admitted: AdmittedCalls;

  constructor(parts: GateParts) {
    const { listener, clock, metrics } = parts;
    this.#parts = parts;
    this.admitted = new AdmittedCalls({
      clock,
      connections: () => listener.connections(),
      hasExpired: (connection) => parts.authenticator.hasExpired(connection),
    });
    const counter = (reason: string): Counter =>
      metrics.counter({
        name: 'kv_access_refused_total',
        help: 'Client requests refused for lack of a valid login or of a role.',
        labels: { reason },
      });
    this.#refusals = { login: counter('login'), role: counter('role') };
    // All methods pass through `register`, including those that libraries add. A gRPC interceptor
    // would cost time for every frame of a session, and could not stop the node at start.
    const register = listener.server.register.bind(listener.server);
    listener.server.register = (path, handler, ...[serialize, deserialize, type]) => {
      const guarded = this.#guard(path, handler as Handler);
      const passesGate = type !== 'bidi' && ACCESS_RULES.get(path) !== 'public';
      // A session decodes its frames itself.
      const isRaw = path === KvService.session.path;
      const decode = isRaw ? deserialize : boundedDeserializer(deserialize, passesGate);
      return register(path, guarded, serialize, decode, type);
    };
  }

  /** Returns the caller of a call that has reached its handler. */
  callerOf(call: ServerCall): AdmittedCaller {
    const caller = this.#callers.get(call);
    assert(caller !== undefined, 'a call passes the gate before its handler runs');
    return caller;
  }

  /** Returns the callers for whom `sender` sends requests. They have rights only if it is a router. */
  routedBy(sender: Caller): RoutedCallers {
    return new RoutedCallers(sender, this.#parts.metadata);
  }

  /** Checks a peer's call against this node's rules, and returns its caller. @throws KvError */
  admitForwarded(call: AdminCall): AdmittedCaller {
    const early = this.#parts.notStarted?.();
    if (early !== undefined) throw early;
    const { user, address = 'a peer' } = call.by ?? {};
    // The peer may not know yet that anonymous clients are no longer accepted.
    const proof: Proof =
      user === undefined ? { kind: 'none', tls: true } : { kind: 'peer', user, login: call.login };
    const caller = new Caller(proof, address, this.#parts.metadata);
    const { need } = forwardedCallOf(call, caller);
    const refusal = authorizeNeed(caller, need);
    if (refusal !== undefined) throw refusal;
    return admittedCaller(caller, need);
  }

  /** Logs in a connection of another protocol, with the same checks and limits. @throws KvError */
  async logIn(connection: Inbound, credentials: Credentials | undefined): Promise<Caller> {
    // A colon would move the rest of the name into the password.
    const pair = credentials && `${credentials.user.replaceAll(':', ' ')}:${credentials.password}`;
    const header = pair && `Basic ${Buffer.from(pair).toString('base64')}`;
    const caller = await this.#parts.authenticator.identify(connection, header);
    const refusal = authorizeNeed(caller, VIEW);
    if (refusal === undefined) return caller;
    this.refused(caller, { method: 'WhoAmI', need: VIEW }, refusal);
    throw refusal;
  }

  /** Counts and reports a refusal. */
  refused(caller: Caller, { method, node, need }: RequestedCall, error: KvError): void {
    if (error.code !== 'KV_FORBIDDEN') return;
    const action = caller.isAccepted() ? need.action : 'login';
    this.#refusals[action === 'login' ? 'login' : 'role'].inc();
    const { namespace } = need;
    void this.#parts.observer?.call({ caller, method, node, action, namespace, error });
  }

  /** Bounds the streams of a standard gRPC service. Each kv service has limits of its own. */
  #bounded(handler: Handler): Handler {
    const { isRouter, maxClients } = this.#parts;
    const quota = new StreamQuota(isRouter === true ? 'router' : 'node', maxClients);
    const take = (call: AnyCall): KvError | undefined => {
      const connection = this.#parts.listener.connectionOf(call);
      return connection === undefined ? closed() : quota.take(connection, call);
    };
    return (call, respond) => {
      const refusal = respond === undefined ? take(call) : undefined;
      if (refusal === undefined) handler(call, respond);
      else fail({ call, respond }, refusal);
    };
  }

  #guard(path: string, served: Handler): Handler {
    const isOwn = path.startsWith('/kv.');
    const handler = isOwn ? served : this.#bounded(served);
    const rule = ACCESS_RULES.get(path);
    assert(rule !== undefined, `${path} needs an access rule`);
    if (rule === 'public') return handler;
    const method = methodName(path);
    // Sessions and reflection may open early: neither reaches anything before the node has started.
    const needsNode = rule !== 'per-operation' && isOwn;
    return (call, respond) => {
      const { listener } = this.#parts;
      const connection = listener.connectionOf(call);
      const pausedMs = respond === undefined ? 0 : listener.pausedMsOf(call);
      const arrival = { method, rule, handler, call, respond, pausedMs };
      const early = needsNode ? this.#parts.notStarted?.() : undefined;
      if (early !== undefined || connection === undefined) {
        fail(arrival, early ?? closed());
        return;
      }
      const [header] = call.metadata.get('authorization');
      const found = this.#parts.authenticator.identify(connection, header?.toString());
      const decide = (): void => {
        if (found instanceof Caller) this.#decide(arrival, connection, found);
        else void found.then((caller) => this.#decide(arrival, connection, caller));
      };
      // A cancellation may be waiting behind the call.
      if (pausedMs > 0) listener.pauses.afterInput(decide);
      else decide();
    };
  }

  #decide(arrival: Arrival, connection: Inbound, sender: Caller): void {
    try {
      if (!NAMING_METHODS.has(arrival.method)) this.#checkCluster(arrival.call);
      const claim = claimIn(arrival.call.metadata);
      const caller = claim === undefined ? sender : this.routedBy(sender).callerOf(claim);
      const { call, rule, method, pausedMs } = arrival;
      if (call.request instanceof EncodedRequest)
        call.request = call.request.decodeFor(caller, rule, method);
      const requested = requestedBy(caller, arrival);
      const refusal = authorizeNeed(caller, requested.need);
      if (refusal !== undefined) {
        this.#checkCluster(call);
        this.refused(caller, requested, refusal);
        fail(arrival, refusal);
        return;
      }
      // The client may have left during the password check, and the handler would never learn it.
      if (arrival.call.cancelled) return;
      const mayBeStale = pausedMs > 0 && !onlyReads(arrival, requested);
      if (mayBeStale && !deductWait(call, pausedMs, this.#parts.clock.wallMs()))
        throw staleInput(pausedMs);
      this.#callers.set(arrival.call, admittedCaller(caller, requested.need));
      const admitted = this.admitted.admit(connection, sender);
      if (arrival.respond === undefined) this.#stream(arrival, requested, admitted);
      else this.#unary(arrival, requested, admitted);
    } catch (error) {
      fail(arrival, asKvError(error));
    }
  }

  /** This server may have the address of another cluster's dead node. @throws KvError */
  #checkCluster({ metadata }: AnyCall): void {
    const [wanted] = metadata.get(CLUSTER_HEADER);
    if (wanted === undefined) return;
    const own = this.#parts.clusterId();
    if (own === '' || own === wanted) return;
    const message = 'the server belongs to another cluster';
    throw new KvError('KV_UNREACHABLE', message, { reason: 'other-node' });
  }

  #stream(arrival: Arrival, requested: RequestedCall, admitted: AdmittedConnection): void {
    const { call, rule, handler } = arrival;
    const { caller } = this.callerOf(call);
    const { streams } = admitted;
    const review = (): void => {
      const refusal = authorizeNeed(caller, requested.need);
      // A session refuses each new operation, and must still reply to earlier ones.
      if (refusal === undefined || rule === 'per-operation') return;
      streams.delete(stream);
      fail(arrival, refusal);
    };
    const stream = { caller: admitted.caller, review };
    streams.add(stream);
    call.once('close', () => streams.delete(stream));
    if (rule !== 'per-operation') void this.#parts.observer?.call(observed(caller, requested));
    handler(call);
  }

  #unary(
    { call, rule, handler, respond }: Arrival,
    requested: RequestedCall,
    admitted: AdmittedConnection,
  ): void {
    const { caller } = this.callerOf(call);
    const observer = rule === 'per-operation' ? undefined : this.#parts.observer;
    handler(call, (error, response) => {
      const onResponse = (): void => {
        admitted.pendingCalls -= 1;
        respond?.(error, response);
      };
      const recorded = observer?.call({
        ...observed(caller, requested),
        ...(error === null
          ? outcomeOf(requested, response)
          : { error: asKvError(error.cause ?? error) }),
      });
      if (recorded instanceof Promise) void recorded.finally(onResponse);
      else onResponse();
    });
    // Counted last, because a handler that throws never answers.
    admitted.pendingCalls += 1;
  }
}

/** @throws KvError KV_USAGE for a malformed forwarded call */
function requestedBy(caller: Caller, { method, rule, call: { request } }: Arrival): RequestedCall {
  // A router has no right to data of its own: each of its operations names a caller.
  if (rule === 'per-operation' && caller.asRouter() !== undefined)
    return { method, request, need: { action: 'route' } };
  if (rule !== 'forwarded' || authorize(caller, 'view-cluster') !== undefined)
    return { method, request, need: needOf(rule, request) };
  // Only `Forward` has this rule.
  const forward = request as ForwardRequest;
  return { node: forward.node, ...forwardedCallOf(forward, caller) };
}

/** A late read undoes nothing, so a pause is no reason to refuse it. */
function onlyReads({ rule }: Arrival, { method, need: { action } }: RequestedCall): boolean {
  if (rule === 'per-operation') return method === 'Get' || method === 'Exists';
  return action === 'describe' || action === 'view-cluster' || action === 'read';
}

function outcomeOf({ node, method }: RequestedCall, response: unknown): Partial<ObservedCall> {
  return node === undefined ? { response } : outcomeIn(response as ForwardResponse, method);
}

function observed(caller: Caller, { method, node, request, need }: RequestedCall): ObservedCall {
  const { action, namespace } = need;
  return { caller, method, node, action, namespace, request: withoutPassword(request) };
}

function withoutPassword(request: unknown): unknown {
  if (typeof request !== 'object' || request === null || !('password' in request)) return request;
  const { password: _, ...rest } = request;
  return rest;
}

function closed(): KvError {
  return new KvError('KV_UNREACHABLE', 'the connection has closed');
}

function fail({ call, respond }: Pick<Arrival, 'call' | 'respond'>, error: KvError): void {
  if (respond === undefined) call.emit('error', failure(error));
  else respond(failure(error));
}
