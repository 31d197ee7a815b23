import { p99Of } from '../../core/latency/buckets.js';
import {
  diagnose,
  longStalls,
  SILENCE_MS,
  type Evidence,
  type Suspect,
} from '../../core/latency/diagnosis.js';
import { measuredFailures, type Failures } from '../../core/latency/failures.js';
import {
  LATENCY_LIMITS,
  type LatencyFinding,
  type MeasuredWindow,
} from '../../core/latency/latency-views.js';
import type { Member } from '../../core/metadata/cluster-metadata.js';
import { formatElapsed } from '../../stdx/figures.js';
import type { Steps } from '../../stdx/steps.js';
import { blamelessFinding, failureFinding, findingOf } from '../../wording/latency-findings.js';

const { periodMs: PERIOD_MS, defaultMs: DEFAULT_MS } = LATENCY_LIMITS;
const CAUSES_MAX = 4;
/** A cause that goes on is described by its past if that was this many times worse. */
const WORSE = 1.5;
/** Five nines allow this share of failures. */
const ALLOWED_SHARE = 1e-5;

export interface Reply {
  readonly member: Member;
  /** Empty if there is a failure. */
  readonly windows: readonly MeasuredWindow[];
  readonly failure?: 'down' | 'unreachable' | 'silent';
  readonly late?: MeasuredWindow | undefined;
  readonly downMs?: number | undefined;
}

export interface Collected {
  /** Each has the whole time, and then its last 10 seconds. */
  readonly replies: readonly Reply[];
  /** Each has the periods of 10 seconds that lost most time. An hour's averages would hide their cause. */
  readonly worst: readonly Reply[];
  readonly worstAgesMs: readonly number[];
}

interface Question {
  readonly sinceMs: number;
  readonly targetMs: number;
  readonly only: string | undefined;
}

/** A suspect in one stretch of time. */
interface Sighting {
  readonly suspect: Suspect;
  readonly evidence: Evidence;
  /** 0 for the last 10 seconds, and undefined for the whole time. */
  readonly ageMs: number | undefined;
}

/** All that is known of one cause. */
interface Incident {
  readonly worst: Sighting;
  readonly now: Sighting | undefined;
  readonly lostMs: number;
}

export function evidenceOf(replies: readonly Reply[], at: number, targetMs: number): Evidence {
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

/** Lists the failures, and then each cause of delay once. The list is never empty. */
export function* findingsOf(
  collected: Collected,
  question: Question,
): Steps<readonly LatencyFinding[]> {
  const { sinceMs, targetMs, only } = question;
  const shown = collected.replies.filter(({ member }) => member.name === (only ?? member.name));
  const whole = evidenceOf(shown, 0, targetMs);
  const all = measuredFailures(whole.nodes);
  const recent = measuredFailures(evidenceOf(shown, 1, targetMs).nodes);
  const about = (kind: keyof Failures): readonly LatencyFinding[] => {
    const past = all[kind];
    const now = recent[kind];
    const present = now ? [failureFinding(now, true)] : [];
    if (past === undefined || (past.code === now?.code && past.share < 2 * now.share))
      return present;
    return present.toSpliced(sinceMs > DEFAULT_MS ? 0 : 1, 0, failureFinding(past, false));
  };
  const incidents = ranked(yield* sightingsOf(collected, question), sinceMs).filter(
    ({ worst }, at) => at < CAUSES_MAX || isAbsence(worst.suspect),
  );
  const main = incidents.find(({ worst }) => worst.suspect.slows.length > 0);
  const causes = incidents.map((one, at) => {
    const { suspect, evidence, ageMs } = one.worst;
    const ago = ageMs === undefined ? 'earlier' : `${formatElapsed(ageMs)} ago`;
    const when = one.worst === one.now ? undefined : ago;
    return findingOf(suspect, evidence, {
      when,
      now: one.now,
      hasEffect: at === 0 || one === main,
    });
  });
  const failed = about('failures');
  const rejected = about('rejections');
  const isFailing = recent.failures !== undefined || (all.failures?.share ?? 0) > ALLOWED_SHARE;
  const found = [...(isFailing ? failed : []), ...causes, ...rejected];
  const isPartial = only !== undefined || shown.some(({ failure = 'down' }) => failure !== 'down');
  const rest = blamelessFinding(whole, isPartial);
  const isExplained = isFailing || main !== undefined || causes.some(isAbsence);
  const isNeeded =
    found.length === 0 || (!isExplained && ['unknown', 'few-requests'].includes(rest.cause));
  return [...found, ...(isNeeded ? [rest] : []), ...(isFailing ? [] : failed)];
}

function isAbsence({ cause }: { readonly cause: string }): boolean {
  return cause === 'down' || cause === 'unreachable';
}

function* sightingsOf(
  { replies, worst, worstAgesMs }: Collected,
  { sinceMs, targetMs, only }: Question,
): Steps<readonly Sighting[]> {
  const silent = replies.flatMap(({ member, failure, late }) =>
    failure === 'silent' ? { node: member.name, figures: late?.figures } : [],
  );
  const now = evidenceOf(replies, 1, targetMs);
  const whole = evidenceOf(replies, 0, targetMs);
  const times = [
    { evidence: { ...now, silent }, ageMs: 0 },
    ...worstAgesMs.map((ageMs, at) => ({ evidence: evidenceOf(worst, at, targetMs), ageMs })),
    { evidence: whole, ageMs: undefined },
  ];
  const all: Sighting[] = [];
  for (const { evidence, ageMs } of times) {
    yield;
    all.push(...diagnose(evidence).map((suspect) => ({ suspect, evidence, ageMs })));
  }
  yield;
  for (const one of all.filter(({ ageMs }) => ageMs === undefined))
    if (goesOn(one.suspect, now) && !all.some((other) => other.ageMs === 0 && isSame(one, other)))
      all.push({ ...one, ageMs: 0 });
  // One stall is lost in the averages, and may lie outside the worst periods.
  for (const evidence of [now, whole])
    for (const suspect of longStalls(evidence)) {
      const ageMs = evidence === now ? 0 : suspect.figures?.longestStallAgeMs;
      if (!all.some((one) => includesStall(one, suspect))) all.push({ suspect, evidence, ageMs });
    }
  all.push(...absences(replies, sinceMs).map((suspect) => ({ suspect, evidence: now, ageMs: 0 })));
  return all.filter(
    (one) =>
      !isNoise(one, all, sinceMs) &&
      (only === undefined || concerns(one.suspect, only, one.evidence)),
  );
}

/** Rare delays of a disk take longer than 10 seconds to prove, and one more shows that they go on. */
function goesOn({ cause, nodes: [name], figures }: Suspect, now: Evidence): boolean {
  const recent = now.nodes.find(({ node }) => node === name)?.figures;
  if (figures === undefined || recent === undefined) return false;
  if (cause === 'disk-reads') return recent.slowMissMs > figures.slowMissMs / WORSE;
  return cause === 'slow-disk' && (recent.syncP99Ms ?? 0) > (figures.syncP99Ms ?? 0) / WORSE;
}

/** Whether a sighting in 10 seconds already describes the node at the time of its stall. */
function includesStall({ suspect, evidence, ageMs }: Sighting, stall: Suspect): boolean {
  const [name = ''] = stall.nodes;
  if (ageMs === undefined || !suspect.nodes.includes(name)) return false;
  const figures = evidence.nodes.find(({ node }) => node === name)?.figures;
  return figures?.longestStallMs === stall.figures?.longestStallMs;
}

/** A node that went away before the time in question has delayed nobody in it. */
function absences(replies: readonly Reply[], sinceMs: number): readonly Suspect[] {
  return (['down', 'unreachable'] as const).flatMap((cause) => {
    const gone = replies
      .filter(({ failure }) => failure === cause)
      .sort((a, b) => (a.downMs ?? 0) - (b.downMs ?? 0));
    if (gone.length === 0) return [];
    const delayMs = (gone[0]?.downMs ?? 0) < Math.max(sinceMs, DEFAULT_MS) ? SILENCE_MS : 0;
    return { cause, nodes: gone.map(({ member }) => member.name), delayMs, slows: [] };
  });
}

function isNoise(sighting: Sighting, all: readonly Sighting[], sinceMs: number): boolean {
  const { cause, nodes, delayMs } = sighting.suspect;
  const others = all.map((one) => one.suspect).filter((one) => one.cause !== cause);
  // Cores that all nodes share are short now and then, as at each start. That is no incident,
  // unless its absence would leave the blame with a lesser cause.
  const isLesser = ({ evidence, suspect }: Sighting): boolean =>
    evidence === sighting.evidence && suspect.cause === 'background' && suspect.delayMs < delayMs;
  if (cause === 'cpu-shortage')
    return sinceMs <= DEFAULT_MS && (sighting.ageMs ?? 0) > 0 && !all.some(isLesser);
  return cause === 'slow-peer' && others.some((one) => one.nodes.includes(nodes[0]!));
}

/** Groups the sightings by cause. The present comes first, unless the question covers a longer past. */
function ranked(sightings: readonly Sighting[], sinceMs: number): readonly Incident[] {
  const lostMsOf = ({ suspect: { delayMs, figures } }: Sighting): number =>
    delayMs * (figures?.spanMs ?? PERIOD_MS);
  const groups: Sighting[][] = [];
  for (const one of sightings.toSorted((a, b) => lostMsOf(b) - lostMsOf(a))) {
    const group = groups.find((others) => others.some((other) => isSame(one, other)));
    if (group === undefined) groups.push([one]);
    else group.push(one);
  }
  const isLong = sinceMs > DEFAULT_MS;
  const incidents = groups.map((group): Incident => {
    const [first] = group as [Sighting];
    const now = group.find(({ ageMs }) => ageMs === 0);
    const worst = group.find(({ ageMs }) => ageMs !== undefined) ?? first;
    const isWorse = now === undefined || lostMsOf(worst) > WORSE * lostMsOf(now);
    const lostMs = lostMsOf(isLong ? first : (now ?? first));
    const isPast = now === undefined || (isWorse && (worst.ageMs ?? 0) > PERIOD_MS);
    return { worst: isPast ? worst : now, now, lostMs };
  });
  const isPresent = ({ now, lostMs }: Incident): number => Number(!isLong && !!now && lostMs > 0);
  return incidents.sort((a, b) => isPresent(b) - isPresent(a) || b.lostMs - a.lostMs);
}

function isSame({ suspect: a }: Sighting, { suspect: b }: Sighting): boolean {
  const kindOf = ({ cause, figures }: Suspect): string =>
    cause === 'background' ? `${cause} ${figures?.background[0]?.kind}` : cause;
  return kindOf(a) === kindOf(b) && b.nodes.includes(a.nodes[0]!);
}

/** Whether a suspect is this node, a replica that it is slow to hear from, or one that it misses. */
function concerns({ nodes }: Suspect, name: string, evidence: Evidence): boolean {
  const { peers = [], errors = [] } =
    evidence.nodes.find(({ node }) => node === name)?.figures ?? {};
  const awaited = peers.filter(({ meanMs }) => meanMs > evidence.targetMs / 2);
  const missed = errors.flatMap(({ replicas }) => replicas);
  return [name, ...awaited.map(({ node }) => node), ...missed].some((one) => nodes.includes(one));
}
