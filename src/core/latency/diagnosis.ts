import { listAt } from '../../stdx/maps.js';
import { medianOf } from '../../stdx/median.js';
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
}

interface Context {
  readonly targetMs: number;
  /** The higher of the cluster's two percentiles. */
  readonly p99Ms: number;
  /** How long the median node waits for a core, for each unit of time that it runs. */
  readonly usualWait: number;
  readonly usualCpu: number;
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
/** Fewer slow events than this are chance. */
const EVENTS_MIN = 3;
const REPLIES_MIN = 10;
/** A node lacks CPU if it waits for a core for this share of its time. */
export const SHORTAGE_SHARE = 0.25;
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

/** The strength of a kind of operation, which needs this part of a node's operations. */
function partOf(count: number, one: LatencyFigures, share: number): number {
  return given(count >= share * operationsOf(one), count / REPLIES_MIN);
}

function slowDisk(one: LatencyFigures, { targetMs }: Context): number {
  if (one.diskStalled) return 2 * CLEAR;
  // Every disk has a hiccup now and then, which must not dominate a short time.
  const timeShare =
    (one.slowSyncs * one.slowSyncMs) / Math.max(LATENCY_LIMITS.periodMs, one.spanMs);
  const isMost = one.slowSyncs >= Math.max(EVENTS_MIN, 0.7 * one.syncs);
  // Disks that differ tenfold may both be too slow, so the strength has a ceiling.
  return Math.min(
    2 * CLEAR,
    Math.max(
      given(isMost, (2 * one.slowSyncMs) / targetMs),
      given(one.slowSyncMs > 2 * targetMs, (timeShare - excusedOf(one)) / 0.08),
    ),
  );
}

function diskReads(one: LatencyFigures): number {
  const strength = (one.slowMisses / one.cacheMisses - excusedOf(one)) / 0.05;
  const ofAllReads = (one.slowMisses / one.cacheMisses) * (1 - (one.cacheHitShare ?? 0));
  return given(one.slowMisses >= EVENTS_MIN && ofAllReads >= 0.005, Math.min(2 * CLEAR, strength));
}

function collecting({ gcShare, cpuShare, cpuWaitShare, pausedShare }: LatencyFigures): number {
  return given(gcShare > 0.2 * (cpuShare + cpuWaitShare + pausedShare), gcShare / 0.05);
}

function starved(one: LatencyFigures, { usualWait }: Context): number {
  return given(waitOf(one) > Math.max(1.5, 2 * usualWait), one.cpuWaitShare / 0.1);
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
    strength: (one, { targetMs, p99Ms }) =>
      given(
        // Local levels replicate there too. A level that waits for it makes every operation slow.
        one.slowOperations > Math.min(one.reads || Infinity, one.writes || Infinity) / 2 &&
          one.remoteReplyMs < 1.5 * p99Ms,
        one.remoteReplyMs / Math.max(targetMs, p99Ms / 4, 4 * one.lagMs),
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
  // Three fresh nodes on two cores wait for a quarter of their time, and that is no fault.
  { cause: 'cpu-shortage', from: 2, strength: (one) => one.cpuWaitShare / 0.3 },
];

/** Returns the causes that the evidence supports, the likeliest first. None means that it does not know. */
export function diagnose(evidence: Evidence): readonly Suspect[] {
  const { targetMs, nodes, silent } = evidence;
  const p99Ms = Math.max(evidence.readP99Ms ?? 0, evidence.writeP99Ms ?? 0);
  // A node without requests delays nobody, however slow its disk is.
  const working = nodes.filter(({ figures }) => isServing(figures));
  const usualWait = lowerMedian(working.map(({ figures }) => waitOf(figures)));
  const usualCpu = medianOf(working.map(({ figures }) => figures.cpuShare));
  const context = { targetMs, p99Ms, usualWait, usualCpu };
  const suspects: Suspect[] = [];
  const blamed = new Set<string>();
  const add = (suspect: Suspect | undefined): void => {
    if (suspect === undefined) return;
    suspects.push(suspect);
    for (const node of suspect.nodes) blamed.add(node);
  };
  const apply = (rule: Rule, minStrength: number, among = working): void => {
    const shown = among
      .filter(({ node, figures }) => !blamed.has(node) && isSlowFor(rule, figures, context))
      .map(({ node, figures }) => ({ node, figures, strength: rule.strength(figures, context) }))
      .filter(({ strength }) => strength >= minStrength)
      .sort((a, b) => b.strength - a.strength);
    const [worst] = shown;
    if (worst === undefined) return;
    const named = shown.filter(({ strength }) => strength >= NAMED_SHARE * worst.strength);
    add({ cause: rule.cause, nodes: named.map(({ node }) => node), figures: worst.figures });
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
  if (suspects.length === 0 && p99Ms > WEAK_FROM * targetMs)
    for (const rule of [...OWN_RULES, ...LOAD_RULES]) apply(rule, 1);
  // Hints are the effect of another node's fault, and their replay waits for that node.
  return suspects.filter(
    ({ cause, figures }, at) =>
      at === 0 || cause !== 'background' || figures?.background[0]?.kind !== 'hints',
  );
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
 * A delay on the link shows in the fastest replies, which a busy machine hardly affects. Lost packets
 * show only in the mean, which counts if neither end lacks CPU.
 */
function isUnexplained(
  { fastestMs, meanMs }: PeerFigures,
  [from, to]: readonly [LatencyFigures, LatencyFigures],
  targetMs: number,
): boolean {
  if (fastestMs > targetMs / 2 + 2 * (to.syncMeanMs + from.lagMs + to.lagMs)) return true;
  const isCalm = Math.max(from.cpuWaitShare, to.cpuWaitShare) < SHORTAGE_SHARE;
  return isCalm && meanMs > targetMs + 2 * (3 * from.lagMs + explainedMs(to));
}

/** Finds replies whose time neither end explains, and blames the node that most of them share. */
function slowLink({ nodes, targetMs }: Evidence, blamed: ReadonlySet<string>): Suspect | undefined {
  const figuresOf = new Map(nodes.map(({ node, figures }) => [node, figures]));
  const links = new Map<string, (PeerFigures & { readonly isTarget: boolean })[]>();
  for (const { node, figures } of nodes)
    for (const peer of blamed.has(node) ? [] : figures.peers) {
      if (peer.node === node || blamed.has(peer.node) || peer.replies < REPLIES_MIN) continue;
      if (!isUnexplained(peer, [figures, figuresOf.get(peer.node) ?? figures], targetMs)) continue;
      listAt(links, peer.node).push({ ...peer, node, isTarget: true });
      listAt(links, node).push({ isTarget: false, ...peer });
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
