import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PlanReport } from '../../core/rebalance/plan-views.js';
import type { TopologyPlan } from '../../core/rebalance/topology-plan.js';
import type { NodeReport } from '../../core/views/node-views.js';

type FetchReports = (
  nodeIds: readonly NodeId[],
) => Promise<ReadonlyMap<NodeId, Pick<NodeReport, 'planReport'>>>;

/**
 * Follows the progress of the nodes that work in a plan step. A removal gives work to every member,
 * so each turn asks only a few unfinished nodes, and the next turn continues with others.
 */
export class ProgressPoll {
  #stepEpoch = 0;
  readonly #reports = new Map<NodeId, PlanReport>();
  /** The nodes that are not done and have not been asked in this pass. */
  #due: NodeId[] = [];

  /**
   * Returns each node's last report on the step. It shows all nodes as done only if each has
   * confirmed that in this call, because a node that was done earlier may have restarted since.
   */
  async reports(
    { stepEpoch }: Pick<TopologyPlan, 'stepEpoch'>,
    nodeIds: readonly NodeId[],
    fetchReports: FetchReports,
  ): Promise<ReadonlyMap<NodeId, PlanReport>> {
    if (stepEpoch !== this.#stepEpoch) {
      this.#stepEpoch = stepEpoch;
      this.#reports.clear();
      this.#due = [];
    }
    const isDone = (nodeId: NodeId): boolean => this.#reports.get(nodeId)?.isDone === true;
    const queried = new Set<NodeId>();
    const fetchNext = async (from: NodeId[]): Promise<boolean> => {
      const some = from.splice(0, LIMITS.planReportsAtOnce);
      const replies = await fetchReports(some);
      for (const nodeId of some) {
        queried.add(nodeId);
        const report = replies.get(nodeId)?.planReport;
        if (report?.stepEpoch === stepEpoch) this.#reports.set(nodeId, report);
        else this.#reports.delete(nodeId);
      }
      return some.every(isDone);
    };
    if (this.#due.length === 0) this.#due = nodeIds.filter((nodeId) => !isDone(nodeId));
    while (this.#due.length > 0) if (!(await fetchNext(this.#due))) return this.#reports;
    const unconfirmed = nodeIds.every(isDone) ? nodeIds.filter((one) => !queried.has(one)) : [];
    while (unconfirmed.length > 0) if (!(await fetchNext(unconfirmed))) break;
    return this.#reports;
  }
}
