import { expected, KvError } from '../../core/errors.js';
import { p99Of } from '../../core/latency/buckets.js';
import { diagnose, type Evidence, type Suspect } from '../../core/latency/diagnosis.js';
import {
  LATENCY_LIMITS,
  latencyQueryRefusal,
  type LatencyFinding,
  type LatencyQuery,
  type LatencyView,
  type LatencyWindow,
  type MeasuredWindow,
} from '../../core/latency/latency-views.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import { settingOf } from '../../core/settings.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { inBackground, startedInBatches } from '../../env/incremental.js';
import { within } from '../../env/within.js';
import { formatElapsed } from '../../stdx/figures.js';
import type { Steps } from '../../stdx/steps.js';
import { blamelessFinding, findingOf } from '../../wording/latency-findings.js';
import { joinedView } from '../joined-view.js';
import { membersHash } from '../reports/brief-report.js';
import { isLargeCluster } from '../reports/cluster-reports.js';
import { nameOf, presentMembers } from '../reports/view-context.js';
import type { ContextParts, LivenessService, MetadataService } from '../services.js';

const { periodMs: PERIOD_MS, defaultMs: DEFAULT_MS } = LATENCY_LIMITS;
/** The longest that an unresponsive node can delay each of the two rounds. */
const TIMEOUT_MS = { first: 1_800, second: 400 };
const GRACE_MS = 100;
/** A starved node may answer this late. Its answer then explains its silence to the next caller. */
const LATE_MS = 15_000;
/** Different times for which a node collects at once. */
const QUERIES_AT_ONCE = 8;
const FINDINGS_MAX = 4;

export interface ClusterLatencyParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'peers'
> {
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  readonly measure: (windows: readonly LatencyWindow[]) => readonly MeasuredWindow[];
}

interface Reply {
  readonly member: Member;
  /** Empty if there is a failure. */
  readonly windows: readonly MeasuredWindow[];
  readonly failure?: 'down' | 'unreachable' | 'silent' | 'too-old';
  readonly late?: MeasuredWindow | undefined;
}

interface Collected {
  /** Each has the whole time, and then its last 10 seconds. */
  readonly replies: readonly Reply[];
  /** The 10 seconds that lost most time. An hour's averages would hide their cause. */
  readonly worst: readonly Reply[];
  readonly worstAgeMs: number;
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
    const collected = await this.#shared(members, sinceMs, sinceMs > DEFAULT_MS ? only : undefined);
    const findings = await inBackground(
      this.#parts,
      findingsOf(collected, { sinceMs, targetMs, only }),
    );
    const shown = collected.replies.filter(({ member }) => member.name === (only ?? member.name));
    const evidence = evidenceOf(shown, 0, targetMs);
    const uncounted = shown.flatMap(({ member, failure }) =>
      failure ? { node: member.name, cause: failure === 'silent' ? 'unreachable' : failure } : [],
    );
    const isPartial = only !== undefined || uncounted.some(({ cause }) => cause !== 'down');
    return {
      viewedFrom: nameOf({ view }, ownId),
      atMs: clock.wallMs(),
      sinceMs,
      targetMs,
      readP99Ms: evidence.readP99Ms,
      writeP99Ms: evidence.writeP99Ms,
      findings: findings.length > 0 ? findings : [blamelessFinding(evidence, isPartial)],
      nodes: shown.map(({ member, windows }) => ({
        node: member.name,
        figures: windows[0]?.figures,
      })),
      uncounted,
    };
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
    const { clock } = this.#parts;
    const startMs = clock.monotonicMs();
    const ask = (asked: readonly Member[], windows: readonly LatencyWindow[], ms: number) =>
      startedInBatches({ clock, atOnce: VIEW_LIMITS.reportsAtOnce }, asked, async (member) => {
        const found = await this.#ask(member.nodeId, windows, ms);
        return typeof found === 'string'
          ? { member, windows: [], failure: found, late: this.#late.get(member.nodeId)?.recent }
          : { member, windows: found };
      });
    const ages = [sinceMs, Math.min(sinceMs, PERIOD_MS)];
    const latest = ages.map((fromAgeMs) => ({ fromAgeMs, toAgeMs: 0 }));
    const replies: readonly Reply[] = await ask(members, latest, TIMEOUT_MS.first);
    const [peak] = replies
      .filter(({ member }) => member.name === (about ?? member.name))
      .flatMap(({ windows }) => windows[0] ?? [])
      .sort((a, b) => b.worstLostMs - a.worstLostMs);
    if (sinceMs <= PERIOD_MS || peak === undefined || peak.worstLostMs === 0)
      return { replies, worst: [], worstAgeMs: 0 };
    const toAgeMs = peak.worstAgeMs + clock.monotonicMs() - startMs;
    const heard = replies.filter(({ failure }) => !failure).map(({ member }) => member);
    const period = { fromAgeMs: toAgeMs + PERIOD_MS, toAgeMs };
    const worst = await ask(heard, [period], TIMEOUT_MS.second);
    return { replies, worst, worstAgeMs: toAgeMs + PERIOD_MS / 2 };
  }

  async #ask(
    nodeId: NodeId,
    latency: readonly LatencyWindow[],
    timeoutMs: number,
  ): Promise<readonly MeasuredWindow[] | NonNullable<Reply['failure']>> {
    const { ownId, clock, liveness, peers, metadata, measure } = this.#parts;
    if (nodeId === ownId) return measure(latency);
    if (liveness.stateOf(nodeId) === 'down') return 'down';
    const link = peers.linkTo(nodeId);
    if (link === undefined) return 'unreachable';
    // An older node ignores the windows and sends its report, which should be a short one.
    const brief = { membersHash: membersHash(joinedView(metadata).metadata.members), about: [] };
    const sentMs = clock.monotonicMs();
    const asked = link.meta({ kind: 'report', brief, latency }, LATE_MS).catch(expected);
    // If this node stood still, the reply may be waiting in its socket.
    const reply = (await within(clock, timeoutMs, asked)) ?? (await within(clock, GRACE_MS, asked));
    if (reply instanceof KvError) return 'unreachable';
    if (reply !== undefined) return reply.kind === 'latency' ? reply.windows : 'too-old';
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

function evidenceOf(replies: readonly Reply[], at: number, targetMs: number): Evidence {
  const heard = replies.filter(({ windows }) => windows.length > at);
  return {
    targetMs,
    readP99Ms: p99Of(heard.map(({ windows }) => windows[at]!.readBuckets)),
    writeP99Ms: p99Of(heard.map(({ windows }) => windows[at]!.writeBuckets)),
    nodes: heard.map(({ member, windows }) => ({
      node: member.name,
      figures: windows[at]!.figures,
    })),
    silent: [],
  };
}

interface FindingOptions {
  readonly sinceMs: number;
  readonly targetMs: number;
  readonly only: string | undefined;
}

/** Lists each cause once. The present comes first, unless the query covers a longer past. */
function* findingsOf(
  { replies, worst, worstAgeMs }: Collected,
  { sinceMs, targetMs, only }: FindingOptions,
): Steps<readonly LatencyFinding[]> {
  const silent = replies.flatMap(({ member, failure, late }) =>
    failure === 'silent' ? { node: member.name, figures: late?.figures } : [],
  );
  function* suspectsIn(evidence: Evidence, when?: string) {
    yield;
    const suspects = diagnose(evidence);
    yield;
    return suspects
      .filter((suspect) => only === undefined || concerns(suspect, only, evidence))
      .map((suspect) => ({ suspect, evidence, when }));
  }
  const now = yield* suspectsIn({ ...evidenceOf(replies, 1, targetMs), silent });
  const whole = yield* suspectsIn(evidenceOf(replies, 0, targetMs), 'earlier');
  const ago = `${formatElapsed(worstAgeMs)} ago`;
  const peak = yield* suspectsIn(evidenceOf(worst, 0, targetMs), ago);
  const isSame = (a: Suspect, b: Suspect): boolean =>
    (a.cause === b.cause || a.cause === 'slow-peer') && b.nodes.includes(a.nodes[0]!);
  // Cores that all nodes share are short now and then, as at each start. That is no incident.
  const isPassing = ({ cause }: Suspect): boolean =>
    cause === 'cpu-shortage' && sinceMs <= DEFAULT_MS;
  const past = [...peak.filter(({ suspect }) => !isPassing(suspect)), ...whole].map(
    (one) => now.find(({ suspect }) => isSame(one.suspect, suspect)) ?? one,
  );
  return (sinceMs > DEFAULT_MS ? [...past, ...now] : [...now, ...past])
    .filter((one, at, all) => all.findIndex(({ suspect }) => isSame(one.suspect, suspect)) === at)
    .slice(0, FINDINGS_MAX)
    .map(({ suspect, evidence, when }, at) =>
      findingOf(suspect, evidence, { when, isFirst: at === 0 }),
    );
}

/** Whether a suspect is this node, or a replica that it is slow to hear from. */
function concerns({ nodes }: Suspect, name: string, evidence: Evidence): boolean {
  const peers = evidence.nodes.find(({ node }) => node === name)?.figures.peers ?? [];
  const awaited = peers.filter(({ meanMs }) => meanMs > evidence.targetMs / 2);
  return [name, ...awaited.map(({ node }) => node)].some((one) => nodes.includes(one));
}
