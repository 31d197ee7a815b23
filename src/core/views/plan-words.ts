import { formatSize } from '../../stdx/size.js';
import { unreachable } from '../../stdx/unreachable.js';
import { blockersOf } from '../topology/plan-blockers.js';
import { planProgress } from '../topology/plan-progress.js';
import { jobOf } from '../topology/topology-plan.js';
import type { PlanReport } from './plan-views.js';
import type {
  PlanCheck,
  PlanChecks,
  PlannedChangeView,
  PlanPreview,
  PlanView,
} from './topology-views.js';

/**
 * What is said of a plan, on the command line and in the dashboard. The names in it are as others gave them: whoever shows it takes out what would
 * move a cursor.
 */

/** All that changes, in one line: `n4 joins, n2 leaves`. */
export function changesText(changes: readonly PlannedChangeView[]): string {
  return changes.map(({ text }) => text).join(', ');
}

/** What waits to change the ring: `n4 waits to join`. */
export function waitingText(changes: readonly PlannedChangeView[]): string {
  return changes.map(waiting).join(', ');
}

function waiting({
  kind,
  node,
  replaces,
  namespace,
  replication,
  text,
}: PlannedChangeView): string {
  switch (kind) {
    case 'join':
      return `${node} waits to join`;
    case 'replace':
      return `${node} waits to replace ${replaces}`;
    case 'leave':
      return `${node} waits to leave`;
    case 'remove':
      return `${node} waits to be removed`;
    case 'rebalance':
      return `once it is begun ${text}`;
    case 'replication':
      return `namespace ${namespace} waits for ${copiesText(replication)} copies`;
    default:
      return unreachable(kind);
  }
}

/** `dc1=3,dc2=2` */
function copiesText(replication: Readonly<Record<string, number>>): string {
  const entries = Object.entries(replication).sort(([a], [b]) => (a < b ? -1 : 1));
  return entries.map(([dc, copies]) => `${dc}=${copies}`).join(',');
}

/** Where a plan is, in parts of one sentence: `plan p-12`, `write-both`, `62% of ranges`, `waits for n4`. */
export function planParts(
  plan: PlanView,
  reports: readonly (PlanReport | undefined)[],
): readonly string[] {
  const { share } = planProgress(plan.id, reports);
  return [
    `plan ${jobOf(plan)}`,
    plan.step,
    ...(share === undefined ? [] : [`${percent(share)} of ranges`]),
    ...(plan.paused ? [pausedText(plan)] : waitsParts(plan)),
  ];
}

/** `paused`, or for which node. */
export function pausedText({ pausedFor }: PlanView): string {
  return pausedFor === '' ? 'paused' : `paused: ${pausedFor} is down`;
}

/** A share of what is to be done; all of it only when nothing is left. */
export function percent(share: number): string {
  return `${Math.floor(100 * share)}%`;
}

function waitsParts({ waitsFor }: PlanView): readonly string[] {
  return waitsFor === '' ? [] : [`waits for ${waitsFor}`];
}

/** What may be typed about a plan that runs; nothing of it stops the plan. */
export function planCommands(plan: PlanView): readonly string[] {
  const job = jobOf(plan);
  // What waits for a node goes on by itself.
  if (plan.pausedFor !== '') return [`kv node show ${plan.pausedFor}`, `kv job watch ${job}`];
  return [...(plan.paused ? [`kv job resume ${job}`] : []), `kv job watch ${job}`];
}

/**
 * The strictest way below the usual one in which a plan may begin; undefined when some reason holds in any, and when owners are missing:
 * a plan that begins without those that it needs would only wait.
 */
export function laxerChecks(found: readonly PlanCheck[]): PlanChecks | undefined {
  if (found.some(({ name, passed }) => name === 'quorum' && !passed)) return undefined;
  return (['enabled', 'skip'] as const).find((checks) => blockersOf(found, checks).length === 0);
}

/** The command that commits what is staged, with the checks that the user chose; undefined when it would be refused. */
export function commitCommand(found: readonly PlanCheck[], checks: PlanChecks): string | undefined {
  if (blockersOf(found, checks).length > 0) return undefined;
  return checks === 'strict' ? 'kv cluster commit' : `kv cluster commit --checks ${checks}`;
}

/** What may be typed about what is staged; nothing of it takes it back. */
export function stagedCommands(found: readonly PlanCheck[], checks: PlanChecks): readonly string[] {
  return [commitCommand(found, checks) ?? 'kv status'];
}

/** What one node says of a plan. */
export interface PlanTold {
  readonly node: string;
  readonly report: PlanReport | undefined;
}

/** Why a plan does not come on: what its driver says, else what nodes say. */
export function planWaits(plan: PlanView, nodes: readonly PlanTold[]): readonly string[] {
  if (plan.paused)
    return [
      plan.pausedFor === ''
        ? 'paused until somebody resumes it'
        : `paused: ${plan.pausedFor} joins and is down; start it, or cancel the plan`,
    ];
  if (plan.waitsFor !== '') return plan.waitsFor.split('; ').map((text) => `waits for ${text}`);
  return nodes.flatMap(({ node, report }) =>
    report?.plan === plan.id && report.waitsFor !== ''
      ? [`waits for ${node}: ${report.waitsFor}`]
      : [],
  );
}

/** How much a plan copies; of other namespaces than the first it is not known how much they hold. */
export function copiedText({
  copiedRanges,
  movedBytes,
}: Pick<PlanPreview, 'copiedRanges' | 'movedBytes'>): string {
  if (copiedRanges === 0) return 'and nothing is copied';
  if (copiedRanges !== undefined && movedBytes === 0) return `of which ${copiedRanges} are copied`;
  return `about ${formatSize(movedBytes)}`;
}
