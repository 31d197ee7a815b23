import {
  hasFewRequests,
  operationsIn,
  SHORTAGE_SHARE,
  slowKindsOf,
  type Evidence,
  type Suspect,
} from '../core/latency/diagnosis.js';
import { isRejection, type FailureView } from '../core/latency/failures.js';
import type {
  LatencyCause,
  LatencyFigures,
  LatencyFinding,
  SlowCause,
  WorkKind,
} from '../core/latency/latency-views.js';
import { compareNames } from '../stdx/compare-names.js';
import { formatDuration } from '../stdx/duration.js';
import { formatRate } from '../stdx/figures.js';
import { medianOf } from '../stdx/median.js';
import { formatSize } from '../stdx/size.js';
import { countOf, namesText } from '../stdx/wording.js';
import { failureText, faultyNodes } from './failure-text.js';
import { percentText } from './latency-text.js';

/** The parts of a sentence about some nodes. */
interface Phrase {
  readonly names: string;
  /** Chooses the words for one node, for several, or for the past. */
  readonly say: (one: string, many: string, past?: string) => string;
  readonly suspect: Suspect;
  readonly evidence: Evidence;
}

const WORK_NAMES: Readonly<Record<string, string>> = {
  backup: 'a backup',
  restore: 'a restore',
  streaming: "a plan's streaming",
  hints: 'the replay of hints',
  scans: 'scans or an export',
  feeds: 'change feeds',
  scripts: 'Lua scripts',
  scrub: 'the scrub',
} satisfies Partial<Record<WorkKind, string>>;

const WORK_HINTS: Readonly<Record<string, string>> = {
  hints: 'kv hints list',
  scans: 'kv help export',
  feeds: 'kv namespace list',
  scripts: 'kv latency --slow',
} satisfies Partial<Record<WorkKind, string>>;

const ofTime = (share: number): string => `${percentText(share)} of the time`;
const ofOperations = (count: number, { reads, writes }: LatencyFigures): string =>
  `${percentText(Math.min(1, count / Math.max(1, reads + writes)))} of the operations`;
const stalls = ({ longestStallMs }: LatencyFigures): string =>
  longestStallMs === 0 ? '' : `, with stalls of up to ${formatDuration(longestStallMs)}`;

const REASONS: Readonly<Record<SlowCause, (one: LatencyFigures, phrase: Phrase) => string>> = {
  'cpu-quota': (one, { names, say }) =>
    `a cgroup's CPU quota ${say('throttles', 'throttles', 'throttled')} ${names} for ${ofTime(one.throttledShare)}`,
  'cpu-steal': (one, { names, say }) =>
    `the hypervisor ${say('steals', 'steals', 'stole')} the CPU of ${names} for ${ofTime(one.stolenShare)}`,
  'cpu-shortage': (one, { names, say }) =>
    `${names} ${say('waits', 'wait', 'waited')} for a CPU core for ${ofTime(one.cpuWaitShare)}, behind other processes${one.helperShare > one.cpuWaitShare / 2 ? ` and ${say('its', 'their')} own helper threads` : ''}`,
  'thread-full': (one, { names, say }) =>
    `the main ${say('thread', 'threads')} of ${names} ${say('is', 'are', say('was', 'were'))} full: busy for ${ofTime(Math.min(1, one.cpuShare + one.cpuWaitShare))}${stalls(one)}`,
  'garbage-collection': (one, { names, say }) =>
    `${names} ${say('spends', 'spend', 'spent')} ${ofTime(one.gcShare)} on garbage collection${stalls(one)}`,
  paused: (one, { names, say }) =>
    `the ${say('process', 'processes')} of ${names} ${say('is', 'are', say('was', 'were'))} paused for ${ofTime(one.pausedShare)}${stalls(one)}`,
  'slow-disk': diskReason,
  'disk-reads': (one, { names, say }) =>
    `${names} ${say('reads', 'read', 'read')} from disk, at ${formatDuration(one.slowMissMs)} for ${percentText(one.slowMisses / one.cacheMisses)} of the cache misses (cache hits: ${percentText(one.cacheHitShare ?? 0)})`,
  background: (
    { background: [{ kind, share } = { kind: '', share: 0 }], cpuWaitShare },
    { names, say },
  ) =>
    `${names} ${say('spends', 'spend', 'spent')} ${ofTime(share)} on ${WORK_NAMES[kind] ?? kind}${cpuWaitShare < SHORTAGE_SHARE ? '' : `, and ${percentText(cpuWaitShare)} waiting for a core`}`,
  'slow-link': (_, { names, say, suspect: { link } }) =>
    `the network link of ${names}${link?.others.length === 1 ? ` to ${link.others.join()}` : ''} ${say('is', 'is', 'was')} slow, at ${formatDuration(link?.replyMs ?? 0)} for a reply`,
  'slow-peer': (_, phrase) => unmeasuredReason(phrase),
  down: (_, phrase) => unmeasuredReason(phrase),
  unreachable: (_, phrase) => unmeasuredReason(phrase),
  distance: (one, { names, say }) =>
    `${names} ${say('waits', 'wait', 'waited')} ${formatDuration(one.remoteReplyMs)} for replies over the link to another data centre`,
  'hot-key': (one, { names, say }) =>
    `hot keys ${say('get', 'get', 'got')} ${ofOperations(one.hotOperations, one)} on ${names}`,
  'large-values': (one, { names, say }) =>
    `${names} ${say('serves', 'serve', 'served')} large values: ${formatRate((1000 * one.largeOperations) / one.spanMs)} a second, of ${formatSize(Math.round(one.largeBytes / one.largeOperations))} each`,
  contention: (one, { names, say }) =>
    `${ofOperations(one.contendedOperations, one)} on ${names} ${say('meet', 'meet', 'met')} contention for a key in serial mode`,
};

function diskReason(one: LatencyFigures, { names, say, suspect, evidence }: Phrase): string {
  const disks = `the ${say('disk', 'disks')} of ${names}`;
  if (one.diskStalled) return `${disks} ${say('has', 'have')} stalled`;
  const named = new Set(suspect.nodes);
  const others = evidence.nodes.filter(
    ({ node, figures }) => !named.has(node) && figures.syncs > 0,
  );
  const othersMs = medianOf(others.map(({ figures }) => figures.syncMeanMs));
  const { usualSyncMs = Infinity, syncP99Ms = 0, slowSyncMs, slowSyncs, syncs } = one;
  const isSome = slowSyncs < syncs / 2;
  const part = isSome ? ` ${slowSyncs} of ${syncs} batches` : '';
  const tail =
    isSome && syncP99Ms > 1.5 * slowSyncMs ? `, with a p99 of ${formatDuration(syncP99Ms)}` : '';
  const text = `${disks} ${say('takes', 'take', 'took')} ${formatDuration(slowSyncMs)} to sync${part}${tail}`;
  if (usualSyncMs < slowSyncMs / 3) return `${text} (usually ${formatDuration(usualSyncMs)})`;
  const isSlower = others.length > 0 && othersMs < slowSyncMs / 2;
  return isSlower ? `${text} (${formatDuration(othersMs)} on other nodes)` : text;
}

function unmeasuredReason({ names, say, suspect: { cause, link } }: Phrase): string {
  if (cause === 'down' || cause === 'unreachable')
    return `${names} ${say('is', 'are')} ${cause}: ${say('its process is', 'their processes are')} stopped, frozen or cut off`;
  return link === undefined
    ? `${names} ${say('does', 'do')} not answer: ${say('its process is', 'their processes are')} paused, starved or cut off`
    : `${names} ${say('takes', 'take', 'took')} ${formatDuration(link.replyMs)} to reply, and sent no measurements that say why`;
}

/** Words a cause with its evidence, as a clause. */
export function reasonOf(suspect: Suspect, evidence: Evidence, isPast = false): string {
  const { cause, nodes, figures } = suspect;
  const names =
    nodes.length > 3
      ? namesText(nodes, { max: 3, separator: ', ' })
      : nodes
          .toSorted(compareNames)
          .join(', ')
          .replace(/, (?=[^,]*$)/, ' and ');
  const say: Phrase['say'] = (one, many, past) =>
    (isPast ? past : undefined) ?? (nodes.length === 1 ? one : many);
  if (suspect.isStall === true && figures !== undefined)
    return `${names} stood still for ${formatDuration(figures.longestStallMs)} (${figures.longestStallCause})`;
  const phrase = { names, say, suspect, evidence };
  return figures === undefined ? unmeasuredReason(phrase) : REASONS[cause](figures, phrase);
}

function hintsOf({ cause, nodes: [node = ''], figures }: Suspect): readonly string[] {
  switch (cause) {
    case 'slow-disk':
    case 'disk-reads':
      return [
        `kv storage show --node ${node}`,
        ...((figures?.backgroundShare ?? 0) > 0.1 ? ['kv job list'] : []),
      ];
    case 'background':
      return [WORK_HINTS[figures?.background[0]?.kind ?? ''] ?? 'kv job list'];
    case 'hot-key':
    case 'contention':
      return ['kv hot'];
    case 'large-values':
      return ['kv latency --slow'];
    case 'distance':
      return ['kv namespace list'];
    case 'thread-full':
      return [`kv debug profile ${node}`];
    case 'cpu-quota':
    case 'cpu-steal':
    case 'cpu-shortage':
    case 'garbage-collection':
    case 'paused':
    case 'slow-link':
    case 'slow-peer':
    case 'down':
    case 'unreachable':
      return [`kv node show ${node}`];
  }
}

interface Timing {
  /** Absent if the suspect is of the last 10 seconds. */
  readonly when: string | undefined;
  /** The same cause in the last 10 seconds. */
  readonly now: { readonly suspect: Suspect; readonly evidence: Evidence } | undefined;
  /** Whether to say what clients see. */
  readonly hasEffect: boolean;
}

/** Words a suspect. */
export function findingOf(
  suspect: Suspect,
  evidence: Evidence,
  { when, now, hasEffect }: Timing,
): LatencyFinding {
  const { cause, nodes, slows, figures, isStall } = suspect;
  const isPast = when !== undefined;
  const isHidden = figures && !isStall && !hasFewRequests(evidence) && !missesTarget(evidence);
  const message = [
    isPast && `${when}, `,
    hasEffect &&
      slows.length > 0 &&
      `${slows.join(' and ')} ${isPast ? 'were' : 'are'} slow because `,
    reasonOf(suspect, evidence, isPast),
    hasEffect && isHidden && `, but the cluster's p99 ${isPast ? 'met' : 'meets'} the target`,
    isPast && now && `; now ${reasonOf(now.suspect, now.evidence)}`,
  ]
    .filter(Boolean)
    .join('');
  return { cause, nodes, message, hints: hintsOf(suspect), ongoing: now !== undefined };
}

function missesTarget({ readP99Ms = 0, writeP99Ms = 0, targetMs }: Evidence): boolean {
  return Math.max(readP99Ms, writeP99Ms) > targetMs;
}

/** Words the attempts that failed or were rejected. */
export function failureFinding(view: FailureView, ongoing: boolean): LatencyFinding {
  const cause: LatencyCause = isRejection(view.code) ? 'rejections' : 'failures';
  const hints = [ongoing ? 'kv status' : 'kv events --severity warn', `kv explain ${view.code}`];
  return { cause, nodes: faultyNodes(view), message: failureText(view, !ongoing), hints, ongoing };
}

/** The answer if no node is to blame. `isPartial` says that running nodes sent no measurements. */
export function blamelessFinding(evidence: Evidence, isPartial: boolean): LatencyFinding {
  const finding = (cause: LatencyCause, message: string, ...hints: string[]): LatencyFinding => ({
    cause,
    nodes: [],
    message,
    hints,
    ongoing: true,
  });
  const kinds = slowKindsOf(evidence).join(' and ');
  if (evidence.nodes.length === 0)
    return finding(
      'unknown',
      'the cause is unknown, because there are no measurements',
      'kv status',
    );
  if (kinds !== '') {
    const message = `${kinds} miss the target, and kv does not know why: no node or cause stands out`;
    return finding('unknown', message, 'kv latency --slow');
  }
  const nodes = isPartial ? 'the measured nodes' : 'the nodes';
  if ((evidence.readP99Ms ?? evidence.writeP99Ms) === undefined)
    return finding('no-requests', `${nodes} had no requests from clients in this time`);
  if (hasFewRequests(evidence) || missesTarget(evidence)) {
    const reads = operationsIn(evidence, 'reads');
    const writes = operationsIn(evidence, 'writes');
    const message = `${countOf(reads, 'read')} and ${countOf(writes, 'write')} are too few requests to judge the p99`;
    return finding('few-requests', message, 'kv latency --slow');
  }
  return finding(
    'outside',
    `${nodes} are fast; any further time is spent outside them, in the application, a router or the network`,
  );
}
