import { medianOf } from '../../stdx/median.js';
import { delayOf, stallCauseOf, stallDelayOf } from './delays.js';
import {
  LATENCY_LIMITS,
  type LatencyFigures,
  type NodeLatency,
  type PeerFigures,
  type SlowCause,
} from './latency-views.js';

interface MeasuredNode {
  readonly node: string;
  readonly figures: LatencyFigures;
}

/** What the cluster measured in one stretch of time. */
export interface Evidence {
  readonly targetMs: number;
  readonly readP99Ms: number | undefined;
  readonly writeP99Ms: number | undefined;
  readonly nodes: readonly MeasuredNode[];
  /** Nodes that are connected, but did not answer in time, with the figures of an earlier answer. */
  readonly silent: readonly NodeLatency[];
}

/** A cause, and the nodes that show it, worst first. */
export interface Suspect {
  readonly cause: SlowCause;
  readonly nodes: readonly string[];
  /** Those of the worst node, if it sent any. */
  readonly figures?: LatencyFigures | undefined;
  /** For a slow link or peer: how long its replies take, and the nodes at the other end. */
  readonly link?: { readonly replyMs: number; readonly others: readonly string[] };
  /** An estimate of the time that it adds to a request that needs the worst node. */
  readonly delayMs: number;
  /** The kinds of operation that miss the target, and that it can explain. */
  readonly slows: readonly OperationKind[];
  /** The evidence is the node's longest stall alone. */
  readonly isStall?: boolean;
}

type OperationKind = 'reads' | 'writes';
type Sign = Omit<Suspect, 'delayMs' | 'slows'>;

type Figure = (one: LatencyFigures) => number | undefined;

interface Context {
  readonly targetMs: number;
  /** The higher of the cluster's percentiles that miss the target, or 0. */
  readonly p99Ms: number;
  /** How long the median node waits for a core, for each unit of time that it runs. */
  readonly usualWait: number;
  readonly usualCoreWaitMs: number;
  readonly usualCpu: number;
  /** Fewer slow events than this are chance. */
  readonly eventsMin: number;
  /** Returns the median of a figure over the other nodes that have it. */
  readonly elsewhere: (one: LatencyFigures, figure: Figure) => number | undefined;
}

interface Rule {
  readonly cause: SlowCause;
  /**
   * A fault of a node counts from the strength `CLEAR` even while other replicas hide it. Any other
   * sign is only an explanation, and counts from this multiple of the target.
   */
  readonly from: 'fault' | number;
  /** How strongly a node shows the cause. It counts from 1. */
  readonly strength: (figures: LatencyFigures, context: Context) => number;
}

const CLEAR = 2;
/** A weak sign of a fault counts from this multiple of the target. Below that, it is noise. */
const WEAK_FROM = 2;
const EVENTS_MIN = 3;
/** Fewer reads, or fewer writes, have no percentile that is worth explaining. */
const OPERATIONS_MIN = 20;
/** A node stands out from the others at this multiple of their figure. */
const UNUSUAL = 4;
/** A single stall counts from the first multiple of the target if it stands out, and always from the second. */
const LONG_STALL = { unusual: 25, any: 100 };
const STALLS_MAX = 4;
/** The delay that a node causes by falling silent, until the others stop waiting for it. */
export const SILENCE_MS = 1_000;
/** The part of its delay that counts for a disk that the percentiles do not show. */
const HIDDEN_SHARE = 0.01;
const REPLIES_MIN = 10;
/** A node lacks CPU if it waits for a core for this share of its time. */
export const SHORTAGE_SHARE = 0.25;
/** A machine is crowded if a node waits for a core for this multiple of the time that it runs. */
const CROWDED = 1.5;
/** About the processor time that a request and its reply take at each end. */
const REPLY_CPU_MS = 2;
/** These cost more than their measured steps: in messages, in other threads and in the compiler. */
const COSTLY_WORK = ['backup', 'restore', 'repair', 'streaming', 'scans', 'feeds'];
/** A node is named beside the worst one if it has this part of its strength. */
const NAMED_SHARE = 0.4;

const given = (holds: boolean, strength: number): number => (holds ? strength : 0);
const operationsOf = ({ reads, writes }: LatencyFigures): number => reads + writes;
const waitOf = (one: LatencyFigures): number => one.cpuWaitShare / Math.max(0.02, one.cpuShare);
const isFull = (one: LatencyFigures): boolean => one.cpuShare + one.cpuWaitShare > 0.85;
/** The share of a disk's replies that may be late because of the thread alone. */
const excusedOf = (one: LatencyFigures): number => 1.5 * one.stalledShare + one.cpuWaitShare / 2;

/**
 * The time for which a reply may wait for a core at one end. The lag understates it, because a timer needs
 * one short turn. A reply needs several, and on a crowded machine it may meet a stall in each direction.
 */
function coreWaitMs(one: LatencyFigures): number {
  return Math.max(REPLY_CPU_MS * waitOf(one), given(waitOf(one) > CROWDED, 2 * one.longestStallMs));
}

/** The strength of a kind of operation, which needs this part of a node's operations. */
function partOf(count: number, one: LatencyFigures, share: number): number {
  return given(count >= share * operationsOf(one), count / REPLIES_MIN);
}

const slowSyncShare: Figure = (one) =>
  one.syncs === 0 ? undefined : (one.slowSyncs * one.slowSyncMs) / Math.max(1, one.spanMs);
const slowMissShare: Figure = (one) => (one.slowMisses * one.slowMissMs) / Math.max(1, one.spanMs);

/** Whether a disk has long delays again and again, which neither the other nodes nor its thread have. */
function hasHiccups(
  one: LatencyFigures,
  context: Context,
  [lengthMs, shareOf]: readonly [number, Figure],
): boolean {
  const share = shareOf(one) ?? 0;
  const usual = context.elsewhere(one, shareOf);
  if (usual === undefined || lengthMs < 3 * context.targetMs || share < 2 * usual) return false;
  const isOwn = lengthMs > 1.5 * one.longestStallMs || share - usual > 1.5 * one.stalledShare;
  return isOwn && (share - usual) * one.spanMs > (EVENTS_MIN - 0.5) * lengthMs;
}

function slowDisk(one: LatencyFigures, context: Context): number {
  const { targetMs, eventsMin, elsewhere } = context;
  if (one.diskStalled) return 2 * CLEAR;
  // Every disk has a hiccup now and then, which must not dominate a short time.
  const timeShare =
    (one.slowSyncs * one.slowSyncMs) / Math.max(LATENCY_LIMITS.periodMs, one.spanMs);
  const isMost = one.slowSyncs >= Math.max(eventsMin, 0.7 * one.syncs);
  const tailMs = one.syncP99Ms ?? 0;
  const isUneven =
    one.slowSyncs >= eventsMin &&
    tailMs > UNUSUAL * (elsewhere(one, ({ syncP99Ms }) => syncP99Ms) ?? Infinity) &&
    hasHiccups(one, context, [tailMs, slowSyncShare]);
  // Disks that differ tenfold may both be too slow, so the strength has a ceiling.
  return Math.min(
    2 * CLEAR,
    Math.max(
      given(isUneven, CLEAR),
      given(isMost, (2 * one.slowSyncMs) / targetMs),
      given(one.slowSyncMs > 2 * targetMs, (timeShare - excusedOf(one)) / 0.08),
    ),
  );
}

function diskReads(one: LatencyFigures, context: Context): number {
  const strength = Math.max(
    (one.slowMisses / one.cacheMisses - excusedOf(one)) / 0.05,
    given(hasHiccups(one, context, [one.slowMissMs, slowMissShare]), CLEAR),
  );
  const ofAllReads = (one.slowMisses / one.cacheMisses) * (1 - (one.cacheHitShare ?? 0));
  const isEnough = one.slowMisses >= context.eventsMin && ofAllReads >= 0.005;
  return given(isEnough, Math.min(2 * CLEAR, strength));
}

function collecting({ gcShare, cpuShare, cpuWaitShare, pausedShare }: LatencyFigures): number {
  return given(gcShare > 0.2 * (cpuShare + cpuWaitShare + pausedShare), gcShare / 0.05);
}

function starved(one: LatencyFigures, { usualWait }: Context): number {
  return given(waitOf(one) > Math.max(CROWDED, 2 * usualWait), one.cpuWaitShare / 0.1);
}

/** On cores that are short anyway, a full thread is one that runs far more than the others. */
function threadFull(one: LatencyFigures, { usualCpu }: Context): number {
  const isOwnWork = one.cpuShare > Math.min(1.2 * one.cpuWaitShare, 1.5 * usualCpu);
  return given(isOwnWork, Math.max(given(isFull(one), 2 * CLEAR), one.longTurnShare / 0.08));
}

/** A step that waits for a core takes longer without doing more. */
function backgroundOf(
  { background: [first], cpuWaitShare }: LatencyFigures,
  isScripts: boolean,
): number {
  return given(
    (first?.kind === 'scripts') === isScripts,
    ((first?.share ?? 0) * (1 - cpuWaitShare)) / 0.1,
  );
}

/**
 * Causes come before their effects: a quota makes syncs look slow, a slow disk makes a backup take
 * longer, and a backup fills the thread. A node is blamed only for the first rule that it meets.
 */
const OWN_RULES: readonly Rule[] = [
  { cause: 'cpu-quota', from: 'fault', strength: (one) => one.throttledShare / 0.03 },
  {
    cause: 'cpu-steal',
    from: 'fault',
    strength: (one) => given(one.stolenShare > one.pausedShare, one.stolenShare / 0.05),
  },
  { cause: 'disk-reads', from: 'fault', strength: diskReads },
  {
    cause: 'paused',
    from: 'fault',
    // A collection may wait for its helper threads, which looks like a pause.
    strength: (one) => given(one.pausedShare > one.gcShare, one.pausedShare / 0.025),
  },
  { cause: 'slow-disk', from: 'fault', strength: slowDisk },
  { cause: 'cpu-shortage', from: 'fault', strength: starved },
  {
    cause: 'large-values',
    from: 1,
    strength: (one) =>
      given(one.largeOperations > one.slowOperations / 20, partOf(one.largeOperations, one, 0.005)),
  },
  { cause: 'garbage-collection', from: 'fault', strength: collecting },
  // The percentiles leave out the time for which scripts run.
  { cause: 'background', from: 'fault', strength: (one) => backgroundOf(one, true) / 2 },
  { cause: 'contention', from: 1, strength: (one) => partOf(one.contendedOperations, one, 0.2) },
];

/** These follow slow links. */
const LOAD_RULES: readonly Rule[] = [
  { cause: 'hot-key', from: 1, strength: (one) => partOf(one.hotOperations, one, 0.4) },
  { cause: 'background', from: 1, strength: (one) => backgroundOf(one, false) },
  { cause: 'thread-full', from: 'fault', strength: threadFull },
  {
    cause: 'distance',
    from: 1,
    strength: (one, { targetMs, p99Ms, usualCoreWaitMs }) =>
      given(
        // Local levels replicate there too. A level that waits for it makes every operation slow.
        one.slowOperations > Math.min(one.reads || Infinity, one.writes || Infinity) / 2 &&
          one.remoteReplyMs < 1.5 * p99Ms,
        one.remoteReplyMs /
          Math.max(targetMs, p99Ms / 4, 4 * one.lagMs, coreWaitMs(one) + usualCoreWaitMs),
      ),
  },
  {
    cause: 'background',
    from: 1.5,
    strength: ({ background: [first], cpuWaitShare }) =>
      given(
        COSTLY_WORK.includes(first?.kind ?? ''),
        ((first?.share ?? 0) * (1 - cpuWaitShare)) / 0.025,
      ),
  },
];

/** Three fresh nodes on two cores wait for a quarter of their time, and that is no fault. */
const SHORTAGE: Rule = {
  cause: 'cpu-shortage',
  from: 2,
  strength: (one) => one.cpuWaitShare / 0.3,
};

/** A node with few requests waits for a small share of its time, however crowded its machine is. */
const CROWDING: Rule = {
  ...SHORTAGE,
  strength: (one) => given(waitOf(one) > 2 * CROWDED, one.cpuWaitShare / 0.1),
};

const p99MsOf = (evidence: Evidence, kind: OperationKind): number =>
  (kind === 'reads' ? evidence.readP99Ms : evidence.writeP99Ms) ?? 0;

export function operationsIn({ nodes }: Evidence, kind: OperationKind | 'slowOperations'): number {
  return nodes.reduce((sum, { figures }) => sum + figures[kind], 0);
}

export function hasFewRequests(evidence: Evidence): boolean {
  return operationsIn(evidence, 'reads') + operationsIn(evidence, 'writes') < OPERATIONS_MIN;
}

/** Returns the kinds of operation that miss the target, in numbers that rule out chance. */
export function slowKindsOf(evidence: Evidence): readonly OperationKind[] {
  if (operationsIn(evidence, 'slowOperations') < EVENTS_MIN) return [];
  return (['reads', 'writes'] as const).filter(
    (kind) =>
      p99MsOf(evidence, kind) > evidence.targetMs && operationsIn(evidence, kind) >= OPERATIONS_MIN,
  );
}

function contextOf(evidence: Evidence, working: readonly MeasuredNode[]): Context {
  // The median of a few is enough, and keeps 1,200 nodes from being compared in pairs.
  const sample = working.filter((_, at) => at % Math.ceil(working.length / 16) === 0);
  return {
    targetMs: evidence.targetMs,
    p99Ms: Math.max(0, ...slowKindsOf(evidence).map((kind) => p99MsOf(evidence, kind))),
    usualWait: lowerMedian(working.map(({ figures }) => waitOf(figures))),
    usualCoreWaitMs: medianOf(working.map(({ figures }) => coreWaitMs(figures))),
    usualCpu: medianOf(working.map(({ figures }) => figures.cpuShare)),
    eventsMin: hasFewRequests(evidence) ? REPLIES_MIN : EVENTS_MIN,
    elsewhere: (one, figure) => {
      const others = sample.flatMap(({ figures }) =>
        figures === one ? [] : (figure(figures) ?? []),
      );
      return others.length === 0 ? undefined : lowerMedian(others);
    },
  };
}

/** Returns the causes that the evidence supports, by the delay that they explain. None means that it does not know. */
export function diagnose(evidence: Evidence): readonly Suspect[] {
  const { targetMs, nodes, silent } = evidence;
  // A node without requests delays nobody, however slow its disk is.
  const working = nodes.filter(({ figures }) => isServing(figures));
  const context = contextOf(evidence, working);
  const signs: Sign[] = [];
  const blamed = new Set<string>();
  const add = (sign: Sign | undefined): void => {
    if (sign === undefined) return;
    signs.push(sign);
    for (const node of sign.nodes) blamed.add(node);
  };
  const apply = (rule: Rule, minStrength: number, among = working): void => {
    const free = among.filter(({ node }) => !blamed.has(node));
    add(signOf(rule, { minStrength, among: free }, context));
  };
  const late = silent.flatMap(({ node, figures }) => (figures ? { node, figures } : []));
  for (const rule of [...OWN_RULES, ...LOAD_RULES])
    if (rule.from === 'fault') apply(rule, CLEAR, late);
  const unexplained = silent.map(({ node }) => node).filter((node) => !blamed.has(node));
  if (unexplained.length > 0) add({ cause: 'paused', nodes: unexplained });
  for (const rule of OWN_RULES) apply(rule, rule.from === 'fault' ? CLEAR : 1);
  // Requests queue in the sockets of a full thread, where neither end measures them.
  const full = working.filter(({ figures }) => isFull(figures)).map(({ node }) => node);
  add(slowLink(evidence, new Set([...blamed, ...full])));
  for (const rule of LOAD_RULES) apply(rule, rule.from === 'fault' ? CLEAR : 1);
  // Background work may explain only a little of a node's wait for a core.
  const busy = signs.flatMap((sign) => (sign.cause === 'background' ? sign.nodes : []));
  for (const node of busy) blamed.delete(node);
  apply(busy.length > 0 ? { ...SHORTAGE, from: 1 } : SHORTAGE, 1);
  if (signs.length === 0 && context.p99Ms > WEAK_FROM * targetMs)
    for (const rule of [...OWN_RULES, ...LOAD_RULES, CROWDING]) apply(rule, 1);
  // Hints are the effect of another node's fault.
  return signs
    .filter(
      ({ cause, figures }, at) =>
        at === 0 || cause !== 'background' || figures?.background[0]?.kind !== 'hints',
    )
    .map((sign) => weighed(sign, evidence, context))
    .sort((a, b) => b.delayMs - a.delayMs);
}

/** Returns the nodes that meet a rule, if any do. */
function signOf(
  rule: Rule,
  { minStrength, among }: { readonly minStrength: number; readonly among: readonly MeasuredNode[] },
  context: Context,
): Sign | undefined {
  const { cause } = rule;
  const ranked = among
    .filter(({ figures }) => isSlowFor(rule, figures, context))
    .map(({ node, figures }) => ({ node, figures, strength: rule.strength(figures, context) }))
    .filter(({ strength }) => strength >= minStrength)
    .sort((a, b) => b.strength - a.strength);
  const [worst] = ranked;
  if (worst === undefined) return undefined;
  const { figures } = worst;
  const named = ranked.filter(({ strength }) => strength >= NAMED_SHARE * worst.strength);
  const nodes = new Set(named.map(({ node }) => node));
  if (cause === 'slow-disk' && !figures.diskStalled) {
    // If the other nodes' syncs take as long and their disks are not to blame, neither is this one.
    const others = among.filter((one) => !nodes.has(one.node) && one.figures.syncs > 0);
    if (lowerMedian(others.map((one) => one.figures.syncMeanMs)) > figures.slowSyncMs / 2)
      return undefined;
  }
  return { cause, nodes: [...nodes], figures };
}

function weighed(sign: Sign, evidence: Evidence, context: Context): Suspect {
  const { cause, figures, link } = sign;
  const kinds = slowKindsOf(evidence);
  const delayMs = link?.replyMs ?? (figures ? delayOf(cause, figures, context) : SILENCE_MS);
  if (cause !== 'slow-disk' || figures?.diskStalled !== false)
    return { ...sign, delayMs, slows: kinds };
  // Reads wait for no sync, and a quorum hides one slow disk from the writes.
  const shows = kinds.includes('writes') && p99MsOf(evidence, 'writes') > figures.slowSyncMs / 2;
  return shows
    ? { ...sign, delayMs, slows: ['writes'] }
    : { ...sign, delayMs: HIDDEN_SHARE * delayMs, slows: [] };
}

/** Returns the nodes whose longest stall matters by itself, the worst first. */
export function longStalls(evidence: Evidence): readonly Suspect[] {
  const { nodes, targetMs } = evidence;
  if (operationsIn(evidence, 'reads') + operationsIn(evidence, 'writes') === 0) return [];
  const usualMs = lowerMedian(nodes.map(({ figures }) => figures.longestStallMs));
  const unusualMs = Math.max(LONG_STALL.unusual * targetMs, UNUSUAL * usualMs);
  const minMs = Math.min(unusualMs, LONG_STALL.any * targetMs);
  return nodes
    .filter(({ figures }) => figures.longestStallMs >= minMs)
    .map(({ node, figures }) => ({
      cause: stallCauseOf(figures),
      nodes: [node],
      figures,
      delayMs: stallDelayOf(figures),
      slows: [],
      isStall: true,
    }))
    .sort((a, b) => b.delayMs - a.delayMs)
    .slice(0, STALLS_MAX);
}

/** One node of 1,200 hardly moves the cluster's percentiles, and a full thread hides its queue. */
function isSlowFor({ from }: Rule, one: LatencyFigures, { targetMs, p99Ms }: Context): boolean {
  if (from === 'fault' || p99Ms > from * targetMs) return true;
  if (from === 1 && isFull(one)) return true;
  const ownMs = Math.max(one.readP99Ms ?? 0, one.writeP99Ms ?? 0);
  return one.slowOperations >= REPLIES_MIN && ownMs > 2 * from * targetMs;
}

function isServing(one: LatencyFigures): boolean {
  return one.cpuShare > 0 || operationsOf(one) > 0 || one.diskStalled;
}

function lowerMedian(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
}

/** The time that a node's thread and disk add to a reply, generously. A write waits for two syncs. */
function explainedMs(one: LatencyFigures): number {
  const missMs = (one.slowMisses * one.slowMissMs) / Math.max(1, one.cacheMisses);
  const queueMs = (one.slowSyncs * one.slowSyncMs * one.slowSyncMs) / Math.max(1, one.spanMs);
  return 3 * one.lagMs + 2 * one.syncMeanMs + queueMs + missMs;
}

/**
 * A delay on the link shows in the fastest replies, which a busy thread hardly affects. Lost packets
 * show only in the mean, which counts if neither end lacks CPU. A wait for a core slows both.
 */
function isUnexplained(
  { fastestMs, meanMs }: PeerFigures,
  [from, to]: readonly [LatencyFigures, LatencyFigures],
  targetMs: number,
): boolean {
  const waitMs = coreWaitMs(from) + coreWaitMs(to);
  if (fastestMs - waitMs > targetMs / 2 + 2 * (to.syncMeanMs + from.lagMs + to.lagMs)) return true;
  const isCalm = Math.max(from.cpuWaitShare, to.cpuWaitShare) < SHORTAGE_SHARE;
  return isCalm && meanMs - waitMs > targetMs + 2 * (3 * from.lagMs + explainedMs(to));
}

/** Finds replies whose time neither end explains, and blames the node that most of them share. */
function slowLink({ nodes, targetMs }: Evidence, blamed: ReadonlySet<string>): Sign | undefined {
  const figuresOf = new Map(nodes.map(({ node, figures }) => [node, figures]));
  const links = new Map<string, (PeerFigures & { readonly isTarget: boolean })[]>();
  for (const { node, figures } of nodes)
    for (const peer of blamed.has(node) ? [] : figures.peers) {
      if (peer.node === node || blamed.has(peer.node) || peer.replies < REPLIES_MIN) continue;
      if (!isUnexplained(peer, [figures, figuresOf.get(peer.node) ?? figures], targetMs)) continue;
      links.getOrInsert(peer.node, []).push({ ...peer, node, isTarget: true });
      links.getOrInsert(node, []).push({ isTarget: false, ...peer });
    }
  const ranked = [...links]
    .map(([node, own]) => ({
      node,
      own,
      weight: own.reduce((sum, { isTarget }) => sum + (isTarget ? 3 : 2), 0),
    }))
    .sort((a, b) => b.weight - a.weight);
  const [worst] = ranked;
  if (worst === undefined) return undefined;
  const figures = figuresOf.get(worst.node);
  const named = new Set(
    ranked.filter((one) => one.weight > 0.8 * worst.weight).map((one) => one.node),
  );
  const others = new Set(worst.own.map(({ node }) => node).filter((node) => !named.has(node)));
  return {
    cause: figures === undefined ? 'slow-peer' : 'slow-link',
    nodes: [...named],
    figures,
    link: { replyMs: lowerMedian(worst.own.map(({ meanMs }) => meanMs)), others: [...others] },
  };
}
