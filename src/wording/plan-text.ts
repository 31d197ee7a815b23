import { shellQuote } from '../stdx/shell-words.js';
import { formatCount, formatElapsed } from '../stdx/figures.js';
import { formatSize } from '../stdx/size.js';
import { unreachable } from '../stdx/unreachable.js';
import { namesText } from '../stdx/wording.js';
import { summaryOf } from '../core/rebalance/describe-plan.js';
import type { FreedSpace, MoveEstimate } from '../core/rebalance/move-estimate.js';
import { blockersOf } from '../core/rebalance/plan-blockers.js';
import { planProgress } from '../core/rebalance/plan-progress.js';
import type { PlanReport, PlanProgress } from '../core/rebalance/plan-views.js';
import { jobOf } from '../core/rebalance/topology-plan.js';
import type {
  PlanCheck,
  PlanChecks,
  PlannedChangeView,
  PlanPreview,
  PlanView,
} from '../core/rebalance/topology-views.js';
import { paceParts } from './pace-text.js';

/**
 * Plan texts shared by the CLI and the dashboard. Names are untrusted, so callers must strip
 * control characters before display.
 */

/** Summarises the changes in one line: `n4 joins, n2 leaves`. */
export function changesText(changes: readonly PlannedChangeView[]): string {
  return summaryOf(changes.map(({ text }) => text));
}

/** Summarises the staged changes: `n4 is staged to join`. */
export function waitingText(changes: readonly PlannedChangeView[]): string {
  return namesText(changes.map(waiting), { separator: ', ' });
}

function waiting({
  kind,
  node,
  replaces,
  namespace,
  replication,
  home,
  rack,
  text,
}: PlannedChangeView): string {
  switch (kind) {
    case 'join':
      return `${node} is staged to join`;
    case 'replace':
      return `${node} is staged to replace ${replaces}`;
    case 'leave':
      return `${node} is staged to leave`;
    case 'remove':
      return `${node} is staged to be removed`;
    case 'rebalance':
      return rack === undefined ? `${text} on commit` : `${node} is staged for rack ${rack}`;
    case 'replication':
      return `namespace ${namespace} is staged to have ${copiesText(replication)} replicas${home === undefined ? '' : ` and home ${home}`}`;
    default:
      return unreachable(kind);
  }
}

/** `dc1=3,dc2=2` */
function copiesText(replication: Readonly<Record<string, number>>): string {
  const entries = Object.entries(replication).sort(([a], [b]) => (a < b ? -1 : 1));
  return entries.map(([dc, copies]) => `${dc}=${copies}`).join(',');
}

/**
 * Returns the parts of a plan's status line: `plan p-12`, `write-both`, `62% done`, `38 MiB/s`,
 * `eta 2m`, `waiting for n4`.
 */
export function planParts(
  plan: PlanView,
  reports: readonly (PlanReport | undefined)[],
): readonly string[] {
  const { share, ...pace } = planProgress(plan, reports);
  return [
    `plan ${jobOf(plan)}`,
    plan.step,
    ...(share === undefined ? [] : [`${percent(share)} done`]),
    ...paceParts(pace),
    ...(plan.paused ? [pausedText(plan)] : waitsParts(plan)),
    ...(plan.interrupted === undefined ? [] : [`${jobOf(plan.interrupted)} is interrupted`]),
  ];
}

/** Returns `paused`, with the node that caused the pause, if any. */
export function pausedText({ pausedFor }: PlanView): string {
  return pausedFor === '' ? 'paused' : `paused: ${pausedFor} is down`;
}

/** Formats progress, rounding down so that 100% means finished. */
export function percent(share: number): string {
  return `${Math.floor(100 * share)}%`;
}

/** `5.3 MiB of 8.7 MiB` */
export function movedText({ movedBytes, totalBytes }: Omit<PlanProgress, 'share'>): string {
  return `${formatSize(movedBytes)}${totalBytes === 0 ? '' : ` of ${formatSize(totalBytes)}`}`;
}

function waitsParts({ waitsFor }: PlanView): readonly string[] {
  return waitsFor === '' ? [] : [`waiting for ${waitsFor}`];
}

/** Suggests commands for a running plan. None of them stops it. */
export function planCommands(plan: PlanView): readonly string[] {
  const job = jobOf(plan);
  // A plan paused for a node resumes automatically.
  if (plan.pausedFor !== '') return [`kv node show ${plan.pausedFor}`, `kv job watch ${job}`];
  return [...(plan.paused ? [`kv job resume ${job}`] : []), `kv job watch ${job}`];
}

/**
 * Returns the strictest check level below `strict` that lets the plan start. Returns undefined if
 * there is none, if a quorum of owners is missing, because the plan would only stall, or if the
 * operator has a decision to make.
 */
export function strictestPassingChecks(found: readonly PlanCheck[]): PlanChecks | undefined {
  if (found.some(({ name, passed }) => name === 'quorum' && !passed)) return undefined;
  if (needsDecision(found)) return undefined;
  return (['enabled', 'skip'] as const).find((checks) => blockersOf(found, checks).length === 0);
}

/** Whether a plan waits for a decision on a new data centre or on the link. */
export function needsDecision(found: readonly PlanCheck[]): boolean {
  return found.some((check) => check.needsDecision === true);
}

/** Returns the commit command for the chosen check level, or undefined if it would be refused. */
export function commitCommand(
  found: readonly PlanCheck[],
  checks: PlanChecks,
  command = 'kv cluster commit',
): string | undefined {
  if (blockersOf(found, checks).length > 0) return undefined;
  return checks === 'strict' ? command : `${command} --checks ${checks}`;
}

const JOINS_NAMED = 8;

/** Returns the command that admits the waiting nodes, if they are few and nothing else is staged. */
export function joinCommand(staged: readonly PlannedChangeView[]): string | undefined {
  const fits = staged.length > 0 && staged.length <= JOINS_NAMED;
  if (!fits || staged.some(({ kind }) => kind !== 'join')) return undefined;
  return `kv node join ${staged.map(({ node }) => shellQuote(node)).join(' ')}`;
}

/** Suggests commands for the staged changes. None of them discards anything. */
export function stagedCommands(
  found: readonly PlanCheck[],
  checks: PlanChecks,
  staged: readonly PlannedChangeView[] = [],
): readonly string[] {
  const help = needsDecision(found) ? 'kv help cluster commit' : 'kv status';
  return [commitCommand(found, checks, joinCommand(staged)) ?? help];
}

/** A plan report with its node's name. */
export interface NodePlanReport {
  readonly node: string;
  readonly report?: PlanReport | undefined;
}

/** Returns what blocks a plan, as reported by its driver or else by the nodes. */
export function planWaits(plan: PlanView, nodes: readonly NodePlanReport[]): readonly string[] {
  if (plan.paused)
    return [
      plan.pausedFor === ''
        ? 'paused by an operator'
        : `paused: joining node ${plan.pausedFor} is down; start it or ${plan.isFinal === true ? 'remove it with --forget' : 'cancel the plan'}`,
    ];
  if (plan.waitsFor !== '') return plan.waitsFor.split('; ').map((text) => `waiting for ${text}`);
  return nodes.flatMap(({ node, report }) =>
    report?.plan === plan.id && report.waitsFor !== ''
      ? [`waiting for ${node}: ${report.waitsFor}`]
      : [],
  );
}

/** Whether a wait needs the operator. Every release writes such a wait as `what: why`. */
export function hasCause(wait: string): boolean {
  return wait.includes(': ');
}

/** `about 16m at 15 MiB/s, as measured in p-12` */
export function estimateText({ ms, bytesPerSecond, basis, plan }: MoveEstimate): string {
  const why =
    plan !== undefined
      ? `as measured in ${jobOf({ id: plan })}`
      : basis === 'limit'
        ? 'the rate limit'
        : 'the default rate for idle nodes';
  return `about ${formatElapsed(ms)} at ${formatSize(bytesPerSecond)}/s, ${why}`;
}

/** `about 14 GiB on n1, some 9m after the plan ends` */
export function freedText({ bytes, nodes, ms }: FreedSpace): string {
  const when =
    ms === undefined
      ? 'only with later writes or a manual compaction, because each node loses little'
      : `some ${formatElapsed(ms)} after the plan ends`;
  return `about ${formatSize(bytes)} on ${namesText(nodes, { max: 4 })}, ${when}`;
}

/** Describes how much a plan copies. */
export function copiedText({
  copiedRanges,
  movedBytes,
  movedRecords = 0,
}: Pick<PlanPreview, 'copiedRanges' | 'movedBytes' | 'movedRecords'>): string {
  if (copiedRanges === 0) return 'and nothing is copied';
  if (copiedRanges !== undefined && movedBytes === 0) return `of which ${copiedRanges} are copied`;
  const records = movedRecords < 2 ? '' : ` in ${formatCount(movedRecords)} records`;
  return `about ${formatSize(movedBytes)}${records}`;
}
