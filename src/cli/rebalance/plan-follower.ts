import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type {
  PlanSummary,
  PlannedChangeView,
  PlanView,
  TopologyView,
} from '../../core/rebalance/topology-views.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import { formatAddress } from '../../stdx/address.js';
import { assert } from '../../stdx/assert.js';
import type { KnownMembers } from '../failover-client.js';
import { detachedFrom } from '../job/found-job.js';
import { pollJob, type JobWatch } from '../job/poll-job.js';
import { endpointOf } from '../member-endpoint.js';
import { cleanText } from '../output/show-key.js';
import { planEnd, type PlanEnd } from './plan-end.js';
import { PlanProgressPrinter } from './plan-progress-printer.js';
import { changesText } from './plan-text.js';

/** The outcome of a finished plan. */
export interface EndedPlan {
  readonly job: string;
  readonly end: PlanEnd;
  readonly changes: readonly PlannedChangeView[];
  /** The source of the last response. */
  readonly cluster: string;
  readonly viewedFrom: string;
  readonly epoch: number;
}

/** The view of one node, and the plan's outcome once it is known. */
interface PlanLook {
  readonly view: TopologyView;
  readonly end?: EndedPlan | undefined;
}

/**
 * Polls a plan until it finishes, printing progress to standard error, and returns its outcome.
 * @throws KvError, Interrupted
 */
export async function followPlan(
  watch: JobWatch & { readonly described: DescribeView },
  plan: PlanSummary,
): Promise<EndedPlan> {
  const { command, signal } = watch;
  const job = jobOf(plan);
  const unknown = new KvError(
    'KV_UNAVAILABLE',
    `the node that responds does not know plan ${job}: it is cut off, or the cluster was rolled back`,
    { hints: ['kv status', 'kv job list'] },
  );
  const progress = new PlanProgressPrinter(command);
  let interrupter: number | undefined;
  const seen = async ({ view }: PlanLook): Promise<void> => {
    const by = view.plan;
    if (isRunning(view, plan)) await progress.print(view);
    else if (by?.interrupted?.id === plan.id && interrupter !== by.id) {
      interrupter = by.id;
      await progress.end();
      await command.note(
        `Plan ${job} is interrupted by ${jobOf(by)} (${changesText(by.changes)}), and resumes afterwards.`,
      );
    }
  };
  const { end } = await pollJob<PlanLook>(watch, {
    members: membersOf(watch.described),
    look: async (client) => {
      const view = await client.askAny((node, ms) => node.topology(ms));
      if (isRunning(view, plan) || view.plan?.interrupted?.id === plan.id) return { view };
      if (view.epoch < plan.id) throw unknown;
      return { view, end: await ended(client, plan, view) };
    },
    isActive: (look) => look.end === undefined,
    // The last frame stays on screen after a detach.
    display: { seen, end: () => (signal.aborted ? Promise.resolve() : progress.end()) },
    detached: detachedFrom('the plan', job),
    waiting: ({ message }) => `${cleanText(message)}; retrying while the plan continues`,
    failure: (error) => (error === unknown ? error : unwatched(error, plan)),
  });
  assert(end !== undefined, 'a plan is active until its outcome is known');
  return end;
}

function membersOf({ clusterId, nodes }: DescribeView): KnownMembers {
  const members = nodes.filter(({ membership }) => membership !== 'removed');
  return {
    clusterId,
    nodes: members.map((node) => ({ address: formatAddress(endpointOf(node)) })),
  };
}

/** Builds the error for a failed watch. The plan continues without a watcher. */
function unwatched(error: KvError, plan: PlanSummary): KvError {
  const job = jobOf(plan);
  return new KvError(error.code, `${error.message}; plan ${job} continues`, {
    outcome: 'unknown',
    hints: [`kv job watch ${job}`, 'kv status'],
    cause: error,
  });
}

function isRunning(
  view: TopologyView,
  { id }: PlanSummary,
): view is TopologyView & { readonly plan: PlanView } {
  return view.plan?.id === id;
}

async function ended(
  client: KvClient,
  plan: PlanSummary,
  { cluster, viewedFrom, epoch, ended: remembered }: TopologyView,
): Promise<EndedPlan | undefined> {
  const { changes } = plan;
  const found = { job: jobOf(plan), changes, cluster, viewedFrom, epoch };
  const known = remembered.find(({ id }) => id === plan.id);
  if (known !== undefined) return { ...found, end: known.end };
  // Nodes record only the last few plans.
  const described = await client.askAny((node, ms) => node.describe(ms));
  const named = await client.askAny((node, ms) => node.namespaces(ms));
  // These replies may come from another node that has not seen the plan finish.
  if (Math.min(described.epoch, named.epoch) < epoch) return undefined;
  const end = planEnd(changes, { nodes: described.nodes, namespaces: named.namespaces });
  return { ...found, end };
}
