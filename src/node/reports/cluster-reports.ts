import { KvError } from '../../core/errors.js';
import type { BriefRequest } from '../../core/messages.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { RequestError, LivenessState, NodeReport } from '../../core/views/node-views.js';
import { livenessAt, packLiveness } from '../../core/views/packed-liveness.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { pause } from '../../env/pause.js';
import { within } from '../../env/within.js';
import { nextTurn } from '../../pacing/incremental.js';
import { byteText } from '../../stdx/byte-text.js';
import type { ContextParts } from '../services.js';
import {
  briefReport,
  membersHash,
  reportReply,
  type ReportReply,
  type ReportReplyParts,
} from './brief-report.js';

/** One node's report, or the error from requesting it. */
export type ReportResult = (
  | { readonly report: NodeReport; readonly error: undefined }
  | { readonly report: undefined; readonly error: RequestError }
) &
  Pick<ReportReply, 'brokenLinks' | 'routers'>;

export type ReportResults = ReadonlyMap<NodeId, ReportResult>;

/** The longest that an unresponsive node can delay the reports. */
const REQUEST_TIMEOUT_MS = 1_000;
/** Watches share reports of this age. Other callers wait at most this long for a round to end. */
const FRESH_MS = 100;

export type ClusterReportsOptions = ContextParts<'clock' | 'background' | 'peers'> &
  ReportReplyParts;

/** What a caller needs of the reports. Most of it matters only in a large cluster. */
export interface ReportsQuery {
  /** Nodes whose liveness and hints every report must list. */
  readonly about?: readonly NodeId[] | undefined;
  /** Asks for reports that list every peer. */
  readonly complete?: boolean | undefined;
  /** Does not ask nodes that are down, except those in `about`. Dialling a dead rack is costly. */
  readonly skipsDown?: boolean | undefined;
  /** The caller is a watch. It accepts older reports while the epoch and liveness are unchanged. */
  readonly isWatch?: boolean | undefined;
}

interface Round {
  readonly startedMs: number;
  /** The epoch and liveness at the start. */
  readonly state: string;
  readonly results: Promise<ReportResults>;
  readonly ended: AbortSignal;
}

/** What the requests of one round share. */
interface ReportRound {
  readonly members: readonly Member[];
  readonly brief: BriefRequest | undefined;
  readonly skipsDown: boolean;
  /** Nodes with equal views share one map, by the packed view. */
  readonly views: Map<string, ReadonlyMap<NodeId, LivenessState>>;
}

/** Beside clients, a small cluster's next request waits this long for the last reply. */
const STAGGER_MS = 10;

/** Different queries whose latest reports are kept. */
const ROUNDS_KEPT = 4;

/**
 * Requests members' reports in parallel, each with a timeout. Only a watch gets reports that were
 * requested before its call, so a command sees the effect of the previous one. Callers that arrive
 * during a round share the next. In a large cluster the reports are brief and the requests are paced.
 */
export class ClusterReports {
  readonly #options: ClusterReportsOptions;
  /** The latest round of each query. */
  readonly #rounds = new Map<string, Round>();
  /** Set while a round is still sending its requests. */
  #sending: Promise<void> | undefined;

  constructor(options: ClusterReportsOptions) {
    this.#options = options;
  }

  /** Returns a report or an error for each id. */
  async fetch(ids: readonly NodeId[], query: ReportsQuery = {}): Promise<ReportResults> {
    const { clock, metadata } = this.#options;
    const sentMs = clock.monotonicMs();
    const members = metadata.current()?.metadata.members ?? [];
    const isLarge = isLargeCluster(members);
    const { about = [], complete = false, skipsDown = false } = isLarge ? query : {};
    const brief = isLarge && !complete ? { membersHash: membersHash(members), about } : undefined;
    const key = `${brief?.about.join() ?? 'complete'} ${String(skipsDown)} ${ids.join()}`;
    const state = isLarge ? this.#stateKeyOf(members) : '';
    const watchMs = isLarge ? (1000 * ids.length) / VIEW_LIMITS.watchReportsPerSecond : 0;
    for (;;) {
      const round = this.#rounds.get(key);
      const freshMs = Math.max(FRESH_MS, round?.state === state ? watchMs : 0);
      const oldestMs = query.isWatch === true ? sentMs - freshMs : sentMs;
      if (round !== undefined && round.startedMs >= oldestMs) return await round.results;
      const wait = this.#sending ?? this.#endOf(round);
      if (wait === undefined) break;
      await wait;
    }
    const startedMs = clock.monotonicMs();
    const results = this.#fetchAll(ids, { members, brief, skipsDown, views: new Map() });
    const end = new AbortController();
    this.#rounds.delete(key);
    this.#rounds.set(key, { startedMs, state, results, ended: end.signal });
    for (const old of [...this.#rounds.keys()].slice(0, -ROUNDS_KEPT)) this.#rounds.delete(old);
    return await results.finally(() => end.abort('ended'));
  }

  /** Waits for a round that is young and still runs. */
  #endOf(round: Round | undefined): Promise<void> | undefined {
    if (round === undefined || round.ended.aborted) return undefined;
    const { clock } = this.#options;
    const leftMs = round.startedMs + FRESH_MS - clock.monotonicMs();
    return leftMs >= 1 ? pause(clock, leftMs, round.ended) : undefined;
  }

  #stateKeyOf(members: readonly Member[]): string {
    const { metadata, liveness } = this.#options;
    const states = members.map(({ nodeId }) =>
      liveness.stateOf(nodeId) === 'down' ? 'down' : 'up',
    );
    return `${metadata.current()?.metadata.epoch ?? 0} ${byteText(packLiveness(states))}`;
  }

  async #fetchAll(ids: readonly NodeId[], round: ReportRound): Promise<ReportResults> {
    const { clock, background } = this.#options;
    // Build the local report only once, because it takes a few milliseconds.
    const own = resultOf(reportReply(this.#options, round.brief), round);
    const results: Promise<ReportResult>[] = [];
    const send = (count: number): void => {
      for (const id of ids.slice(results.length, results.length + count))
        results.push(id === own.report.nodeId ? Promise.resolve(own) : this.#fetchOne(id, round));
    };
    // Replicas that all report at the same moment would delay every quorum of a busy cluster.
    const isTight = (background?.shareOf('admin') ?? 1) < 1 / 2;
    const isStaggered = isTight && !isLargeCluster(round.members);
    if (!isTight) send(VIEW_LIMITS.completeMembers);
    if (results.length < ids.length) {
      const sendRest = async (): Promise<void> => {
        while (results.length < ids.length) {
          if (isStaggered) await within(clock, STAGGER_MS, Promise.resolve(results.at(-1)));
          await nextTurn(clock);
          send(isStaggered ? 1 : VIEW_LIMITS.reportsAtOnce);
        }
        this.#sending = undefined;
      };
      await (this.#sending = sendRest());
    }
    return new Map((await Promise.all(results)).map((result, at) => [ids[at]!, result]));
  }

  async #fetchOne(id: NodeId, round: ReportRound): Promise<ReportResult> {
    const { peers, liveness } = this.#options;
    const { brief, skipsDown } = round;
    try {
      if (skipsDown && brief?.about.includes(id) === false && liveness.stateOf(id) === 'down')
        return unreachable('it is down');
      // A request over a link that is known to fail would only wait for its timeout.
      const failure = liveness.linkFailure(id);
      if (failure !== undefined && (failure.isLasting || liveness.stateOf(id) === 'down'))
        return unreachable(failure.detail);
      const link = peers.linkTo(id);
      if (link === undefined) return unreachable('no known address');
      const reply = await link.meta(
        { kind: 'report', ...(brief && { brief }) },
        REQUEST_TIMEOUT_MS,
      );
      if (reply.kind !== 'report') throw new Error(`unexpected reply ${reply.kind}`);
      return resultOf(reply, round);
    } catch (error) {
      if (error instanceof KvError)
        return { report: undefined, error: { code: error.code, message: error.message } };
      return { report: undefined, error: { code: 'KV_INTERNAL', message: String(error) } };
    }
  }
}

/** Returns the reports of the nodes that responded. */
export function reportsIn(results: ReportResults): ReadonlyMap<NodeId, NodeReport> {
  const reports = new Map<NodeId, NodeReport>();
  for (const [nodeId, { report }] of results) if (report !== undefined) reports.set(nodeId, report);
  return reports;
}

/** Whether the cluster has too many members for complete reports. */
export function isLargeCluster(members: readonly Member[]): boolean {
  return members.filter(({ state }) => state !== 'removed').length > VIEW_LIMITS.completeMembers;
}

function resultOf(
  reply: ReportReply,
  round: ReportRound,
): ReportResult & { readonly error: undefined } {
  const { members, brief, views } = round;
  const { report, routers } = reply;
  if (brief === undefined)
    return { report, error: undefined, brokenLinks: reply.brokenLinks, routers };
  const viewOf = (packed: Uint8Array): ReadonlyMap<NodeId, LivenessState> => {
    const key = byteText(packed);
    return views.getOrInsertComputed(key, () => unpack(packed, members));
  };
  const notUp = viewOf(reply.liveness ?? packReportedLiveness(report, members));
  const brokenLinks = reply.brokenLinks?.map(({ members: packed, ...links }) =>
    packed === undefined ? links : { ...links, nodeIds: [...viewOf(packed).keys()] },
  );
  return {
    report: { notUp, ...briefReport(report, brief.about) },
    error: undefined,
    brokenLinks,
    routers,
  };
}

/** A complete report omits the nodes that it does not know, and a brief one those that are up. */
function packReportedLiveness(report: NodeReport, members: readonly Member[]): Uint8Array {
  const seen = new Map(report.sightings.map(({ nodeId, liveness }) => [nodeId, liveness]));
  const absent = report.unlisted === undefined ? 'down' : 'up';
  return packLiveness(
    members.map(({ nodeId, state }) => (state === 'removed' ? 'up' : (seen.get(nodeId) ?? absent))),
  );
}

function unpack(packed: Uint8Array, members: readonly Member[]): Map<NodeId, LivenessState> {
  const notUp = new Map<NodeId, LivenessState>();
  for (const [at, { nodeId }] of members.entries()) {
    const state = livenessAt(packed, at);
    if (state !== 'up') notUp.set(nodeId, state);
  }
  return notUp;
}

function unreachable(message: string): ReportResult {
  return { report: undefined, error: { code: 'KV_UNREACHABLE', message } };
}
