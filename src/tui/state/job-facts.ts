import type { TopologyView } from '../../core/rebalance/topology-views.js';
import type { NodeJobs } from '../../core/views/job-views.js';

/** A node's jobs, or the error from requesting them. */
export interface JobsResult {
  readonly node: string;
  readonly jobs: NodeJobs | undefined;
  readonly problem: string;
}

/** Job details, polled separately from the ticks while a view needs them. */
export interface JobFacts {
  /** The topology change and each node's part in it. Undefined until fetched. */
  readonly topology: TopologyView | undefined;
  /** The jobs that each node last reported, by its name. */
  readonly byNode: ReadonlyMap<string, JobsResult>;
}

export const NO_JOBS: JobFacts = { topology: undefined, byNode: new Map() };

/** Merges replies into the known jobs. A node that did not reply retains its previous jobs. */
export function withResults(
  known: JobFacts['byNode'],
  results: readonly JobsResult[],
): JobFacts['byNode'] {
  const next = new Map(known);
  for (const { node, jobs = known.get(node)?.jobs, problem } of results)
    next.set(node, { node, jobs, problem });
  return next;
}
