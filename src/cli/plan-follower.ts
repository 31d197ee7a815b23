import { setTimeout as sleep } from 'node:timers/promises';
import { KvError } from '../core/errors.js';
import { jobOf } from '../core/topology/topology-plan.js';
import type { PlannedChangeView, PlanView, TopologyView } from '../core/views/topology-views.js';
import type { MemberAsker } from './member-asker.js';
import { planEnd, type PlanEnd } from './plan-end.js';

const POLL_MS = 500;
/** A cluster of which no node answers for so long is given up by whoever watches. */
const LOST_MS = 60_000;

/** Where what is seen of a plan goes. */
export interface PlanSpectator {
  readonly seen: (view: TopologyView & { readonly plan: PlanView }) => Promise<void>;
  /** No node answers; they are asked again. */
  readonly lost: (error: KvError) => Promise<void>;
}

/** A plan that has ended. */
export interface EndedPlan {
  readonly job: string;
  readonly end: PlanEnd;
  readonly changes: readonly PlannedChangeView[];
  /** Where it was asked for last. */
  readonly cluster: string;
  readonly viewedFrom: string;
  readonly epoch: number;
}

/**
 * Looks at a plan until it runs no more, and finds out how it has ended. Once `signal` has come nothing more is told.
 * @throws KvError when no node answers for a minute; the reason of `signal`, or an AbortError, when that comes
 */
export async function followPlan(
  members: Pick<MemberAsker, 'ask'>,
  plan: PlanView,
  { seen, lost, signal }: PlanSpectator & { readonly signal: AbortSignal },
): Promise<EndedPlan> {
  const asker: typeof members = {
    ask: async (question) => {
      const answer = await members.ask(question);
      // What was asked before may be answered after it: painted now, it would take away what was said since.
      signal.throwIfAborted();
      return answer;
    },
  };
  let heardMs = performance.now();
  let told = false;
  for (;;) {
    try {
      const view = await asker.ask((node, ms) => node.topology(ms));
      heardMs = performance.now();
      told = false;
      if (isRunning(view, plan)) await seen(view);
      // A node that lags behind does not know of the plan yet.
      else if (view.epoch >= plan.id) {
        const end = await ended(asker, plan, view);
        if (end !== undefined) return end;
      }
    } catch (error) {
      if (signal.aborted || !(error instanceof KvError)) throw error;
      const isLost = performance.now() - heardMs > LOST_MS;
      if (isLost || !error.row.retryable) throw unwatched(error, plan);
      if (!told) await lost(error);
      told = true;
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}

/** Whoever watches has to stop; the plan needs nobody who does. */
function unwatched(error: KvError, plan: PlanView): KvError {
  const job = jobOf(plan);
  return new KvError(error.code, `${error.message}; plan ${job} goes on`, {
    outcome: 'unknown',
    hints: [`kv job watch ${job}`, 'kv status'],
    cause: error,
  });
}

function isRunning(
  view: TopologyView,
  { id }: PlanView,
): view is TopologyView & { readonly plan: PlanView } {
  return view.plan?.id === id;
}

async function ended(
  asker: Pick<MemberAsker, 'ask'>,
  plan: PlanView,
  { cluster, viewedFrom, epoch, ended: remembered }: TopologyView,
): Promise<EndedPlan | undefined> {
  const { changes } = plan;
  const found = { job: jobOf(plan), changes, cluster, viewedFrom, epoch };
  const known = remembered.find(({ id }) => id === plan.id);
  if (known !== undefined) return { ...found, end: known.end };
  // Older nodes remember none, and others only the last few.
  const described = await asker.ask((node, ms) => node.describe(ms));
  const named = await asker.ask((node, ms) => node.namespaces(ms));
  // Another node may have answered, which has not heard of the end.
  if (Math.min(described.epoch, named.epoch) < epoch) return undefined;
  const end = planEnd(changes, { nodes: described.nodes, namespaces: named.namespaces });
  return { ...found, end };
}
