import type { TopologyView } from '../../core/rebalance/topology-views.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';

/** The repairs that one node last reported. */
export interface NodeRepairs {
  readonly jobs: readonly RepairJobView[];
  /** The error from the last request, or empty. */
  readonly problem: string;
}

/** Job details, polled separately from the ticks while a view needs them. */
export interface JobFacts {
  /** The topology change and each node's part in it. Undefined until fetched. */
  readonly topology: TopologyView | undefined;
  /** Keyed by node name. */
  readonly repairs: ReadonlyMap<string, NodeRepairs>;
}

export const NO_JOBS: JobFacts = { topology: undefined, repairs: new Map() };

/** A node's repair jobs, or the error from requesting them. */
export interface RepairsResult {
  readonly node: string;
  readonly jobs: readonly RepairJobView[] | undefined;
  readonly problem: string;
}

/** Merges replies into the known repairs. A node that did not reply retains its previous jobs. */
export function withRepairs(
  known: ReadonlyMap<string, NodeRepairs>,
  results: readonly RepairsResult[],
): ReadonlyMap<string, NodeRepairs> {
  const next = new Map(known);
  for (const { node, jobs, problem } of results) {
    next.set(node, { jobs: jobs ?? known.get(node)?.jobs ?? [], problem });
  }
  return next;
}
