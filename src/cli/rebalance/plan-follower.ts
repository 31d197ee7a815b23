import { setTimeout as sleep } from 'node:timers/promises';
import { KvError } from '../../core/errors.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type {
  PlanSummary,
  PlannedChangeView,
  PlanView,
  TopologyView,
} from '../../core/rebalance/topology-views.js';
import type { MemberCaller } from '../member-caller.js';
import { planEnd, type PlanEnd } from './plan-end.js';

const POLL_MS = 500;
/** Each poll costs a report from every member. */
const POLL_MS_PER_NODE = 5;
/** Stop watching if no node responds for this long. */
const LOST_MS = 60_000;

/** Receives a plan's progress. */
export interface PlanObserver {
  readonly seen: (view: TopologyView & { readonly plan: PlanView }) => Promise<void>;
  /** Called once for each plan that interrupts it. Polling continues. */
  readonly interrupted?: (by: PlanView) => Promise<void>;
  /** Called when no node responds. Polling continues. */
  readonly lost: (error: KvError) => Promise<void>;
}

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

/**
 * Polls a plan until it finishes and returns its outcome. Reports nothing after `signal` aborts.
 * @throws KvError if no node responds for a minute; on abort, the signal's reason or an AbortError
 */
export async function followPlan(
  members: Pick<MemberCaller, 'query'>,
  plan: PlanSummary,
  { seen, interrupted, lost, signal }: PlanObserver & { readonly signal: AbortSignal },
): Promise<EndedPlan> {
  const caller: typeof members = {
    query: async (query) => {
      const response = await members.query(query);
      // A reply can arrive after the abort. Drawing it would erase the output printed since.
      signal.throwIfAborted();
      return response;
    },
  };
  let lastReplyMs = performance.now();
  let hasReported = false;
  let interrupter: number | undefined;
  let pollMs = POLL_MS;
  for (;;) {
    try {
      const view = await caller.query((node, ms) => node.topology(ms));
      if (view.epoch >= plan.id) lastReplyMs = performance.now();
      else if (performance.now() - lastReplyMs > LOST_MS) break;
      hasReported = false;
      pollMs = Math.max(POLL_MS, POLL_MS_PER_NODE * (view.preview?.nodes.length ?? 0));
      if (isRunning(view, plan)) await seen(view);
      else if (view.plan?.interrupted?.id === plan.id) {
        if (interrupter !== view.plan.id) await interrupted?.(view.plan);
        interrupter = view.plan.id;
      }
      // A lagging node has not seen the plan yet.
      else if (view.epoch >= plan.id) {
        const end = await ended(caller, plan, view);
        if (end !== undefined) return end;
      }
    } catch (error) {
      if (signal.aborted || !(error instanceof KvError)) throw error;
      const isLost = performance.now() - lastReplyMs > LOST_MS;
      if (isLost || !error.row.retryable) throw unwatched(error, plan);
      if (!hasReported) await lost(error);
      hasReported = true;
    }
    await sleep(pollMs, undefined, { signal });
  }
  throw new KvError(
    'KV_UNAVAILABLE',
    `the node that responds does not know plan ${jobOf(plan)}: it is cut off, or the cluster was rolled back`,
    { hints: ['kv status', 'kv job list'] },
  );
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
  caller: Pick<MemberCaller, 'query'>,
  plan: PlanSummary,
  { cluster, viewedFrom, epoch, ended: remembered }: TopologyView,
): Promise<EndedPlan | undefined> {
  const { changes } = plan;
  const found = { job: jobOf(plan), changes, cluster, viewedFrom, epoch };
  const known = remembered.find(({ id }) => id === plan.id);
  if (known !== undefined) return { ...found, end: known.end };
  // Nodes record only the last few plans, and older releases record none.
  const described = await caller.query((node, ms) => node.describe(ms));
  const named = await caller.query((node, ms) => node.namespaces(ms));
  // These replies may come from another node that has not seen the plan finish.
  if (Math.min(described.epoch, named.epoch) < epoch) return undefined;
  const end = planEnd(changes, { nodes: described.nodes, namespaces: named.namespaces });
  return { ...found, end };
}
