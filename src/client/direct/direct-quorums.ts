import {
  fingerprintOf,
  isDirectLevel,
  isDirectMode,
  type DirectReply,
  type Fallback,
  type IndirectReason,
} from '../../core/direct.js';
import { LIMITS } from '../../core/limits.js';
import { majority } from '../../core/metadata/voters.js';
import { isWrite, type ClientRequest } from '../../core/operations.js';
import { RetryBudget } from '../../core/retry/retry-budget.js';
import type { Clock } from '../../env/clock.js';
import { memoize } from '../../stdx/memoize.js';
import type { RoutedNode, TokenMap } from '../cluster/token-map.js';
import { KeyMarks } from '../hot/key-marks.js';
import type { OpenCalls } from '../operations/open-calls.js';
import { isLarge } from '../policies/hedge-policy.js';
import type { RouteSources } from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import { NodeTime } from './node-time.js';
import { UnreportedTimes } from './unreported-times.js';

/** A client's counters of direct quorums. */
export interface DirectStats {
  /** Operations for which the client asked the replicas itself, and needed no coordinator. */
  readonly direct?: number;
  /**
   * The other operations that their mode allows to be direct, by the reason for a coordinator. It is not
   * enumerable, so that every entry of the counters is a number.
   */
  readonly indirect?: Readonly<Partial<Record<IndirectReason, number>>>;
}

/** The replicas of a direct operation, and the number of them that must agree. */
export interface DirectPlan {
  readonly map: TokenMap;
  readonly nodes: readonly RoutedNode[];
  readonly connections: readonly ClientConnection[];
  readonly fingerprint: number;
  readonly needed: number;
}

interface DirectContext {
  readonly clock: Clock;
  readonly sources: RouteSources;
  /** Fetches the ring again, unless that was done a moment ago. */
  readonly refresh: () => void;
}

/** A time during which operations go to a coordinator. */
interface Cooldown {
  untilMs: number;
  reason: IndirectReason;
}

/** What the replicas have said about one level of one namespace. */
interface LevelRule {
  needed: number | undefined;
  readonly all: Cooldown;
  readonly puts: Cooldown;
}

/** A program that makes a few calls and exits should not dial every replica. */
const FIRST_OPERATIONS = 32;
/** How long a decline keeps operations from trying again. A new ring ends these cooldowns. */
const COOLDOWN_MS = { expiry: 100, ring: 500, node: 1_000, namespace: 10_000 };
/** A replica that was late with a read is asked last for this long. */
const LATE_MS = 250;
/** Acknowledged writes that may still wait for a replica or for their hint. */
const UNCONFIRMED_MAX = 1_024;

const noCooldown = (): Cooldown => ({ untilMs: -Infinity, reason: 'ring' });

/** What has been learnt about a ring. It is forgotten with that ring. */
const rulesOf = memoize((_: TokenMap) => ({
  all: noCooldown(),
  levels: new Map<string, Map<string, LevelRule>>(),
  sets: new Map<readonly RoutedNode[], { plan: DirectPlan | undefined; isMoving: boolean }>(),
}));

/**
 * Decides which of a client's operations are direct. It remembers what replicas have declined, so
 * that few operations pay for both ways.
 */
export class DirectQuorums {
  /** Pays for the reads that ask a spare replica because another is late. */
  readonly spares = new RetryBudget(LIMITS.replicaHedgeTokens);
  readonly nodeTime = new NodeTime();
  readonly #context: DirectContext;
  readonly #calls: OpenCalls;
  readonly #hot: KeyMarks;
  readonly #avoidedUntilMs = new WeakMap<ClientConnection, number>();
  readonly #lateUntilMs = new WeakMap<ClientConnection, number>();
  readonly #unreported = { reads: new UnreportedTimes(), writes: new UnreportedTimes() };
  readonly #indirect: Partial<Record<IndirectReason, number>> = {};
  #direct = 0;
  #operations = 0;
  #unconfirmed = 0;

  constructor(context: DirectContext, calls: OpenCalls) {
    this.#context = context;
    this.#calls = calls;
    this.#hot = new KeyMarks(context.clock);
  }

  /** Whether an acknowledged write still waits for a replica or for its hint. */
  get hasUnconfirmedWrites(): boolean {
    return this.#unconfirmed > 0;
  }

  stats(): DirectStats {
    return { direct: this.#direct, indirect: { ...this.#indirect } };
  }

  /** Returns the plan, or why there is none. Undefined means that the coordinator knows why. */
  plan(request: ClientRequest, nowMs: number, isHot: boolean): DirectPlan | Fallback | undefined {
    const { map, routers } = this.#context.sources;
    const isEarly = this.#operations++ < FIRST_OPERATIONS;
    if (isEarly || routers !== undefined || map === undefined) return undefined;
    if (!isDirectMode(map.modeOf(request.namespace), request)) return undefined;
    const plan = isHot ? 'hot' : this.#planWith(map, request, nowMs);
    if (typeof plan !== 'string') return plan;
    if (plan === 'ring' && nowMs < rulesOf(map).all.untilMs) this.#context.refresh();
    this.count(plan);
    return { reason: plan, lostMs: 0, isCounted: false };
  }

  /** Counts an operation that was direct, or that goes to a coordinator for the reason. */
  count(reason?: IndirectReason): void {
    if (reason === undefined) this.#direct += 1;
    else this.#indirect[reason] = (this.#indirect[reason] ?? 0) + 1;
  }

  /** The times of this client's operations that no replica has been told yet. */
  unreportedTimesOf(request: ClientRequest): UnreportedTimes {
    return isWrite(request) ? this.#unreported.writes : this.#unreported.reads;
  }

  /** Keeps later operations away from whatever made a replica decline. */
  learn(plan: DirectPlan, request: ClientRequest, { declined, needed }: DirectReply): void {
    const rules = rulesOf(plan.map);
    const rule = levelRuleOf(plan.map, request);
    const set = rules.sets.get(plan.nodes);
    if (declined === 'ring') {
      this.#coolDown(rules.all, declined, COOLDOWN_MS.ring);
      this.#context.refresh();
    } else if (declined === 'moving' && set !== undefined) set.isMoving = true;
    else if (declined === 'level' && needed > 0) rule.needed = needed;
    else if (declined === 'level' || declined === 'limit' || declined === 'audit')
      this.#coolDown(rule.all, declined, COOLDOWN_MS.namespace);
    else if (declined === 'expiry' && isWrite(request))
      this.#coolDown(rule.puts, declined, COOLDOWN_MS.expiry);
  }

  markHot(request: ClientRequest): void {
    this.#hot.add(request);
  }

  /** Leaves the keys of a failing replica to coordinators, which keep its hints. */
  avoid(connection: ClientConnection): void {
    this.#avoidedUntilMs.set(connection, this.#context.clock.monotonicMs() + COOLDOWN_MS.node);
  }

  markLate(connection: ClientConnection, nowMs: number): void {
    this.#lateUntilMs.set(connection, nowMs + LATE_MS);
  }

  unmarkLate(connection: ClientConnection): void {
    this.#lateUntilMs.delete(connection);
  }

  isLate(connection: ClientConnection, nowMs: number): boolean {
    return nowMs < (this.#lateUntilMs.get(connection) ?? -Infinity);
  }

  /** Makes `close()` wait until `endUnconfirmedWrite`, for a write that some replica has not confirmed yet. */
  beginUnconfirmedWrite(): void {
    this.#unconfirmed += 1;
    this.#calls.extend();
  }

  endUnconfirmedWrite(): void {
    this.#unconfirmed -= 1;
    this.#calls.endRequest();
  }

  #coolDown(cooldown: Cooldown, reason: IndirectReason, forMs: number): void {
    cooldown.reason = reason;
    cooldown.untilMs = this.#context.clock.monotonicMs() + forMs;
  }

  #planWith(map: TokenMap, request: ClientRequest, nowMs: number): DirectPlan | IndirectReason {
    if (!isPlain(request)) return 'request';
    const { level } = request;
    if (level !== '' && level !== 'serial' && !isDirectLevel(level)) return 'level';
    const { all, sets } = rulesOf(map);
    const rule = levelRuleOf(map, request);
    if (nowMs < all.untilMs) return all.reason;
    if (nowMs < rule.all.untilMs) return rule.all.reason;
    if (nowMs < rule.puts.untilMs && request.kind === 'put') return rule.puts.reason;
    if (this.#unconfirmed >= UNCONFIRMED_MAX && isWrite(request)) return 'late';
    if (this.#hot.find(request) !== undefined) return 'hot';
    const nodes = map.replicasOf(request.key, request.namespace);
    if (nodes.length < 2) return 'level';
    const set = sets.getOrInsertComputed(nodes, () => ({ plan: undefined, isMoving: false }));
    if (set.isMoving) return 'moving';
    const connections = this.#connect(nodes, nowMs);
    if (typeof connections === 'string') return connections;
    // Only the replicas know the namespace's default level. They correct a wrong guess.
    const needed = rule.needed ?? majority(nodes.length);
    const { plan } = set;
    if (plan?.needed === needed && plan.connections.every((one, i) => one === connections[i]))
      return plan;
    return (set.plan = { map, nodes, connections, fingerprint: fingerprintOf(nodes), needed });
  }

  #connect(nodes: readonly RoutedNode[], nowMs: number): ClientConnection[] | IndirectReason {
    const { connections, dc } = this.#context.sources;
    for (const node of nodes) if (node.dc !== dc) return 'remote';
    const all: ClientConnection[] = [];
    for (const { endpoint, alive } of nodes) {
      const connection = connections.to(endpoint);
      if (alive && connection.state() === 'idle') connection.connect?.();
      if (!alive || connection.state() !== 'ready') return 'down';
      if (connection.servesDirect?.() !== true) return 'client';
      if (nowMs < (this.#avoidedUntilMs.get(connection) ?? -Infinity)) return 'down';
      if (!connections.isPrompt(connection)) return 'late';
      all.push(connection);
    }
    return all;
  }
}

/** A large value would leave the client once for each replica. */
function isPlain(request: ClientRequest): boolean {
  if (request.trace) return false;
  if (request.kind === 'get' || request.kind === 'exists')
    return request.maxStaleMs === undefined && request.etag === undefined;
  if (request.kind !== 'put' && request.kind !== 'delete') return false;
  return request.version !== undefined && request.context === undefined && !isLarge(request);
}

/** The ring and `isDirectLevel` bound the number of rules. */
function levelRuleOf(map: TokenMap, { namespace, level }: ClientRequest): LevelRule {
  const { levels } = rulesOf(map);
  const known = levels.get(namespace)?.get(level);
  if (known !== undefined) return known;
  const rule = { needed: undefined, all: noCooldown(), puts: noCooldown() };
  levels.set(namespace, (levels.get(namespace) ?? new Map<string, LevelRule>()).set(level, rule));
  return rule;
}
