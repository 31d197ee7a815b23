import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PlanReport, PlanStream } from '../../core/rebalance/plan-views.js';
import type { TopologyPlan } from '../../core/rebalance/topology-plan.js';
import { CopiedSlots } from '../repair/log-copy.js';

/** One node's progress in one plan step. It is reset for each step and on restart. */
export class PlanState {
  readonly plan: number;
  readonly stepEpoch: number;
  readonly #abort = new AbortController();
  /** Completed groups, keyed by namespace and slot runs. */
  readonly #done: Set<string>;
  readonly copied: CopiedSlots;
  /** The namespaces that are small on each source that was asked. */
  readonly small = new Map<NodeId, ReadonlySet<number>>();
  isDone = false;
  /** Whether this node has cleared the ranges that it gains in the next step. */
  hasRoom = false;
  /** Whether this node finished the step as the driver, including the ranges that no node gains. */
  isDriven = false;
  /** The absent nodes whose share of the ranges without a gainer this node has also repaired. */
  standsInFor: ReadonlySet<NodeId> = new Set();
  ranges: number;
  rangesDone: number;
  waitsFor = '';
  /**
   * The error of each group that waits for corrupt records. It stays here during a retry, which
   * takes seconds to fail again, so that the reported reason does not come and go.
   */
  readonly corrupt = new Map<string, string>();
  /** Active streams, with their monotonic start times. */
  readonly #streams = new Map<string, Omit<PlanStream, 'forMs'> & { readonly sinceMs: number }>();

  /**
   * Keeps the step's progress from before a pause. It is still valid, because writes went to all
   * owners during the pause.
   */
  constructor({ id, stepEpoch }: TopologyPlan, before: PlanState | undefined) {
    this.plan = id;
    this.stepEpoch = stepEpoch;
    const known = before?.plan === id && before.stepEpoch === stepEpoch ? before : undefined;
    this.#done = new Set(known === undefined ? [] : known.#done);
    this.copied = known?.copied ?? new CopiedSlots();
    this.ranges = known?.ranges ?? 0;
    this.rangesDone = known?.rangesDone ?? 0;
  }

  /** Aborted when the step finishes or the plan is paused. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  end(): void {
    this.#abort.abort();
  }

  isOf(plan: TopologyPlan | undefined): boolean {
    return plan?.id === this.plan && plan.stepEpoch === this.stepEpoch && !plan.paused;
  }

  has(group: string): boolean {
    return this.#done.has(group);
  }

  finish(group: string): void {
    this.#done.add(group);
    this.corrupt.delete(group);
  }

  /** Records a group's active stream, or clears it if `stream` is undefined. */
  stream(
    group: string,
    stream: (Omit<PlanStream, 'forMs'> & { readonly sinceMs: number }) | undefined,
  ): void {
    if (stream === undefined) this.#streams.delete(group);
    else this.#streams.set(group, stream);
  }

  /** @param slowest the node that limits the transfer rate, and why */
  report(nowMs: number, slowest: string): Omit<PlanReport, 'movedBytes'> {
    const { plan, stepEpoch, isDone, ranges, rangesDone } = this;
    const [waitsFor = this.waitsFor] = this.corrupt.values();
    const listed = [...this.#streams.values()].slice(0, LIMITS.planStreamsListed);
    const moreStreams = this.#streams.size - listed.length;
    const streams = listed.map(({ sinceMs, ...stream }): PlanStream => ({
      ...stream,
      forMs: nowMs - sinceMs,
    }));
    const slowedBy = streams.length === 0 ? '' : slowest;
    return {
      plan,
      stepEpoch,
      isDone,
      ranges,
      rangesDone,
      waitsFor,
      streams,
      slowedBy,
      ...(moreStreams > 0 && { moreStreams }),
    };
  }
}
