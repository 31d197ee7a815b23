import { COMMAND_AGENT } from '../../core/command-agent.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { clientLimitText, type ClientLimitReport } from '../../core/views/client-limit.js';
import type { Counter } from '../../env/metrics.js';
import { LinkedList, type Linked } from '../../stdx/linked-list.js';
import type { DataServiceEnv } from './data-service-env.js';
import { failure } from './failure.js';
import type { ListenerEnv } from './grpc-listener.js';
import type { FrameServerCall } from './serving-stream.js';
import { SessionServing } from './session-serving.js';

/** A session that has sent nothing for this long gives its place to a new one. */
const IDLE_MS = 1_000;
/** Places beyond the limit for `kv` commands, so that an operator gets in. */
const COMMAND_PLACES = 32;
const NEAR_SHARE = 0.9;
/** How long a refusal shows in the report, and the time between warnings of one kind. */
const REMEMBERED_MS = 30_000;

interface Place extends Linked<Place> {
  readonly serving: SessionServing;
  usedMs: number;
}

/**
 * The open client sessions of a node or router. At the limit, the longest idle one is dismissed to
 * make room. Its client closes it, because only the client knows that no operation is on its way.
 * Until then a dismissed session is still served, up to twice the limit in all.
 */
export class Sessions {
  readonly #env: DataServiceEnv & ListenerEnv;
  readonly #limit: number;
  readonly #all = new Set<SessionServing>();
  readonly #dismissed = new Set<SessionServing>();
  readonly #byPeer = new Map<string, Set<SessionServing>>();
  /** The sessions that were not dismissed, least recently used first. */
  readonly #places = new LinkedList<Place>();
  readonly #counts: Readonly<Record<'dismissed' | 'refused', Counter>>;
  readonly #warnedMs = new Map<boolean, number>();
  #refusedMs = -Infinity;
  #warmAtMs: number | undefined;

  constructor(env: DataServiceEnv & ListenerEnv, limit: number) {
    this.#env = env;
    this.#limit = limit;
    const counter = (action: string): Counter =>
      env.metrics.counter({
        name: 'kv_client_limit_total',
        help: 'Idle sessions dismissed, and new ones refused, at the limit on clients.',
        labels: { action },
      });
    this.#counts = { dismissed: counter('dismissed'), refused: counter('refused') };
    const help = 'The limit on client sessions.';
    env.metrics.gaugeFrom({ name: 'kv_client_sessions_max', help }, () => limit);
  }

  get size(): number {
    return this.#all.size;
  }

  /** Serves a new session, or refuses it with KV_OVERLOADED. */
  serve(call: FrameServerCall): void {
    const { clock, facade, log } = this.#env;
    const nowMs = clock.monotonicMs();
    const isCommand = String(call.metadata.get('user-agent')[0]).startsWith(COMMAND_AGENT);
    const isAdmitted = this.#makeRoom(isCommand ? COMMAND_PLACES : 0, nowMs);
    if (isAdmitted) this.#open(call, nowMs);
    else this.#refusedMs = nowMs;
    const report = this.nearLimit();
    if (report === undefined) return;
    const holder = facade.router === undefined ? 'node' : 'router';
    const message = `the ${holder} ${clientLimitText(report, holder)}`;
    if (nowMs - (this.#warnedMs.get(report.isRefusing) ?? -Infinity) >= REMEMBERED_MS) {
      this.#warnedMs.set(report.isRefusing, nowMs);
      log.warn(message);
    }
    if (isAdmitted) return;
    this.#counts.refused.inc();
    call.emit('error', failure(new KvError('KV_OVERLOADED', message)));
  }

  /** Returns a report, unless there is ample room. */
  nearLimit(): ClientLimitReport | undefined {
    if (this.size < NEAR_SHARE * this.#limit) return undefined;
    const isRefusing = this.#env.clock.monotonicMs() - this.#refusedMs < REMEMBERED_MS;
    return { sessions: this.size, limit: this.#limit, isRefusing };
  }

  /** Whether any session has operations in progress or unsent replies. */
  isBusy(): boolean {
    return [...this.#all].some((serving) => serving.isBusy());
  }

  end(): void {
    for (const serving of this.#all) serving.end();
  }

  /** Starts the warm-up, and closes earlier sessions, so that their clients learn the cluster's id. */
  entered(): void {
    if (this.#warmAtMs === undefined) this.startWarmUp();
    for (const serving of this.#all) if (serving.isBeforeCluster()) serving.end();
  }

  /** Asks the clients that connect from now on to raise their share of requests gradually. */
  startWarmUp(): void {
    this.#warmAtMs = this.#env.clock.monotonicMs() + LIMITS.warmUpMs;
  }

  /** Asks the clients of all sessions, or of one connection's, to move. Returns whether there were any. */
  leave(connection?: string): boolean {
    const chosen = [
      ...(connection === undefined ? this.#all : (this.#byPeer.get(connection) ?? [])),
    ];
    for (const serving of chosen) serving.leave();
    return chosen.length > 0;
  }

  #makeRoom(spare: number, nowMs: number): boolean {
    if (this.size >= 2 * this.#limit + spare) return false;
    if (this.size - this.#dismissed.size < this.#limit + spare) return true;
    const oldest = this.#places.first;
    if (oldest === undefined || nowMs - oldest.usedMs < IDLE_MS) return false;
    this.#places.delete(oldest);
    this.#dismissed.add(oldest.serving);
    this.#counts.dismissed.inc();
    oldest.serving.dismiss();
    return true;
  }

  #open(call: FrameServerCall, nowMs: number): void {
    const serving: SessionServing = new SessionServing(call, this.#env, {
      warmUpMs: (this.#warmAtMs ?? nowMs) - nowMs,
      used: () => {
        if (this.#dismissed.has(serving)) return;
        place.usedMs = this.#env.clock.monotonicMs();
        this.#places.delete(place);
        this.#places.add(place);
      },
      ended: () => {
        this.#all.delete(serving);
        if (!this.#dismissed.delete(serving)) this.#places.delete(place);
        ofPeer.delete(serving);
        if (ofPeer.size === 0) this.#byPeer.delete(serving.peer);
      },
    });
    const place: Place = { serving, usedMs: nowMs, previous: undefined, next: undefined };
    const ofPeer = this.#byPeer.get(serving.peer) ?? new Set();
    this.#byPeer.set(serving.peer, ofPeer.add(serving));
    this.#all.add(serving);
    this.#places.add(place);
  }
}
