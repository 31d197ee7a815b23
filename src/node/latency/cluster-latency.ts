import { expected, KvError } from '../../core/errors.js';
import { isContended, type HotKeyView } from '../../core/hot/hot-views.js';
import { measuredFailures } from '../../core/latency/failures.js';
import {
  LATENCY_LIMITS,
  latencyQueryRefusal,
  type LatencyQuery,
  type LatencyView,
  type LatencyWindow,
  type MeasuredWindow,
} from '../../core/latency/latency-views.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import { settingOf } from '../../core/settings.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { within } from '../../env/within.js';
import { inBackground, startedInBatches } from '../../pacing/incremental.js';
import type { HotKeys } from '../hot/hot-keys.js';
import { joinedView } from '../joined-view.js';
import { isLargeCluster } from '../reports/cluster-reports.js';
import { nameOf, presentMembers } from '../reports/view-context.js';
import type { ContextParts, LivenessService, MetadataService } from '../services.js';
import { evidenceOf, findingsOf, type Collected, type Reply } from './findings.js';

const { periodMs: PERIOD_MS, defaultMs: DEFAULT_MS } = LATENCY_LIMITS;
/** The longest that an unresponsive node can delay each of the two rounds. */
const TIMEOUT_MS = { first: 1_800, second: 400 };
const GRACE_MS = 100;
/** A starved node may answer this late. Its answer then explains its silence to the next caller. */
const LATE_MS = 15_000;
/** Different times for which a node collects at once. */
const QUERIES_AT_ONCE = 8;
/** The worst periods to look at, each of another node. A large cluster gets only one. */
const PEAKS_MAX = 3;
const CONTENDED_KEYS_MAX = 3;

export interface ClusterLatencyParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'peers'
> {
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly liveness: Pick<LivenessService, 'stateOf' | 'livenessOf'>;
  readonly measure: (windows: readonly LatencyWindow[]) => readonly MeasuredWindow[];
  readonly hot: Pick<HotKeys, 'view'>;
}

/** Collects the measurements of all nodes, and says why the cluster is slow. */
export class ClusterLatency {
  readonly #parts: ClusterLatencyParts;
  /** Callers share a running round, and in a large cluster a recent one. */
  readonly #rounds = new Map<string, { readonly result: Promise<Collected>; untilMs: number }>();
  readonly #late = new Map<NodeId, { readonly recent: MeasuredWindow; readonly untilMs: number }>();

  constructor(parts: ClusterLatencyParts) {
    this.#parts = parts;
  }

  /** @throws KvError KV_USAGE, KV_NOT_READY, KV_OVERLOADED */
  async view(query: LatencyQuery): Promise<LatencyView> {
    const refusal = latencyQueryRefusal(query);
    if (refusal !== undefined) throw refusal;
    const { clock, metadata, ownId } = this.#parts;
    const { sinceMs = DEFAULT_MS, node } = query;
    const view = joinedView(metadata);
    const members = presentMembers({ view });
    const only = members.find(({ name, nodeId }) => name === node || nodeId === node)?.name;
    if (node !== undefined && only === undefined)
      throw unknownNode(
        node,
        members.map(({ name }) => name),
      );
    const targetMs = settingOf(view.metadata.settings, 'latency-target');
    const hasLocks = view.metadata.namespaces.some(({ mode }) => mode === 'serial');
    const [collected, contendedKeys] = await Promise.all([
      this.#shared(members, sinceMs, sinceMs > DEFAULT_MS ? only : undefined),
      hasLocks ? this.#contendedKeys(sinceMs, only) : [],
    ]);
    const findings = await inBackground(
      this.#parts,
      findingsOf(collected, { sinceMs, targetMs, only }),
    );
    const shown = collected.replies.filter(({ member }) => member.name === (only ?? member.name));
    const evidence = evidenceOf(shown, 0, targetMs);
    const uncounted = shown.flatMap(({ member, failure }) =>
      failure ? { node: member.name, cause: failure === 'silent' ? 'unreachable' : failure } : [],
    );
    return {
      viewedFrom: nameOf({ view }, ownId),
      atMs: clock.wallMs(),
      sinceMs,
      targetMs,
      readP99Ms: evidence.readP99Ms,
      writeP99Ms: evidence.writeP99Ms,
      ...measuredFailures(evidence.nodes),
      findings,
      contendedKeys,
      nodes: shown.map(({ member, windows }) => ({
        node: member.name,
        figures: windows[0]?.figures,
      })),
      uncounted,
    };
  }

  /** A failure returns none, because the diagnosis is useful without them. */
  async #contendedKeys(sinceMs: number, only: string | undefined): Promise<readonly HotKeyView[]> {
    const query = { sinceMs: sinceMs > PERIOD_MS ? sinceMs : undefined };
    const hot = await this.#parts.hot.view(query).catch(expected);
    return (hot instanceof KvError ? [] : hot.keys)
      .filter((row) => isContended(row) && (only === undefined || row.replicas.includes(only)))
      .sort((a, b) => b.waiters - a.waiters)
      .slice(0, CONTENDED_KEYS_MAX);
  }

  async #shared(members: readonly Member[], sinceMs: number, about?: string): Promise<Collected> {
    const { clock } = this.#parts;
    forgetExpired(this.#rounds, clock.monotonicMs());
    forgetExpired(this.#late, clock.monotonicMs());
    const id = `${sinceMs} ${about ?? ''}`;
    const shared = this.#rounds.get(id);
    if (shared !== undefined) return await shared.result;
    if (this.#rounds.size >= QUERIES_AT_ONCE)
      throw new KvError('KV_OVERLOADED', 'the node is collecting too many views of the latency');
    const round = { result: this.#collect(members, sinceMs, about), untilMs: Infinity };
    this.#rounds.set(id, round);
    const keptMs = (1000 * members.length) / VIEW_LIMITS.watchReportsPerSecond;
    return await round.result.finally(() => {
      round.untilMs = clock.monotonicMs() + (isLargeCluster(members) ? keptMs : 0);
    });
  }

  /** With `about`, the worst period is that node's. */
  async #collect(members: readonly Member[], sinceMs: number, about?: string): Promise<Collected> {
    const { clock, liveness } = this.#parts;
    const startMs = clock.monotonicMs();
    const ask = (asked: readonly Member[], windows: readonly LatencyWindow[], ms: number) =>
      startedInBatches({ clock, atOnce: VIEW_LIMITS.reportsAtOnce }, asked, async (member) => {
        const found = await this.#ask(member.nodeId, windows, ms);
        if (typeof found !== 'string') return { member, windows: found };
        const late = this.#late.get(member.nodeId)?.recent;
        const downMs = found === 'down' ? liveness.livenessOf(member.nodeId)?.forMs : undefined;
        return { member, windows: [], failure: found, late, downMs };
      });
    const ages = [sinceMs, Math.min(sinceMs, PERIOD_MS)];
    const latest = ages.map((fromAgeMs) => ({ fromAgeMs, toAgeMs: 0 }));
    const replies: readonly Reply[] = await ask(members, latest, TIMEOUT_MS.first);
    const peaks = replies
      .filter(({ member }) => member.name === (about ?? member.name))
      .flatMap(({ windows }) => windows[0] ?? [])
      .filter(({ worstLostMs }) => worstLostMs > 0)
      .sort((a, b) => b.worstLostMs - a.worstLostMs);
    if (sinceMs <= PERIOD_MS || peaks.length === 0) return { replies, worst: [], worstAgesMs: [] };
    const endsMs: number[] = [];
    for (const { worstAgeMs } of peaks)
      if (endsMs.every((ms) => Math.abs(ms - worstAgeMs) > PERIOD_MS / 2)) endsMs.push(worstAgeMs);
    const periods = endsMs.slice(0, isLargeCluster(members) ? 1 : PEAKS_MAX).map((ageMs) => {
      const toAgeMs = ageMs + clock.monotonicMs() - startMs;
      return { fromAgeMs: toAgeMs + PERIOD_MS, toAgeMs };
    });
    const heard = replies.filter(({ failure }) => !failure).map(({ member }) => member);
    const worst = await ask(heard, periods, TIMEOUT_MS.second);
    return { replies, worst, worstAgesMs: periods.map(({ toAgeMs }) => toAgeMs + PERIOD_MS / 2) };
  }

  async #ask(
    nodeId: NodeId,
    latency: readonly LatencyWindow[],
    timeoutMs: number,
  ): Promise<readonly MeasuredWindow[] | NonNullable<Reply['failure']>> {
    const { ownId, clock, liveness, peers, measure } = this.#parts;
    if (nodeId === ownId) return measure(latency);
    if (liveness.stateOf(nodeId) === 'down') return 'down';
    const link = peers.linkTo(nodeId);
    if (link === undefined) return 'unreachable';
    const sentMs = clock.monotonicMs();
    const asked = link.meta({ kind: 'report', latency }, LATE_MS).catch(expected);
    // If this node stood still, the reply may be waiting in its socket.
    const reply = (await within(clock, timeoutMs, asked)) ?? (await within(clock, GRACE_MS, asked));
    if (reply instanceof KvError) return 'unreachable';
    if (reply !== undefined) return reply.kind === 'latency' ? reply.windows : 'unreachable';
    void asked.then((late) => {
      const recent =
        late instanceof KvError || late.kind !== 'latency' ? undefined : late.windows[1];
      if (recent !== undefined) this.#late.set(nodeId, { recent, untilMs: sentMs + 2 * LATE_MS });
    });
    return 'silent';
  }
}

function forgetExpired<Id>(kept: Map<Id, { readonly untilMs: number }>, nowMs: number): void {
  for (const [id, { untilMs }] of kept) if (untilMs <= nowMs) kept.delete(id);
}
