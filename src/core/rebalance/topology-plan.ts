/** One change in a plan. It records the result, so that no node has to recompute it. */
export type PlannedChange =
  | {
      readonly kind: 'join';
      readonly nodeId: string;
      /** The node's tokens after the plan. */
      readonly tokens: readonly number[];
      /** The dead member whose tokens the node takes over. */
      readonly replaces: string | undefined;
    }
  | {
      readonly kind: 'leave';
      readonly nodeId: string;
      /** The node will not respond again, so its data comes from other replicas. */
      readonly isDead: boolean;
      /**
       * Gives up data that only this and other dead nodes hold. Where too few owners remain, the
       * survivors are enough.
       */
      readonly isForgotten?: boolean | undefined;
    }
  /** Puts a member in another rack of its data centre. It keeps its tokens. */
  | { readonly kind: 'rack'; readonly nodeId: string; readonly rack: string }
  /** Reassigns vnodes to other members without changing their tokens. */
  | {
      readonly kind: 'rebalance';
      readonly moves: readonly { readonly token: number; readonly to: string }[];
    }
  | {
      readonly kind: 'replication';
      /** The new home data centre of a serial namespace; absent to keep it. */
      readonly home?: string | undefined;
      readonly namespace: number;
      /** The new replica count per data centre. */
      readonly replication: Readonly<Record<string, number>>;
      /** See `Namespace`. */
      readonly isDerived?: boolean | undefined;
    };

/**
 * The steps of a plan.
 *
 * - `prepare`: routing is unchanged. Nodes delete any stale data in the ranges they gain.
 * - `write-both`: writes, and reads of several replicas, need old and new owners. Data streams to
 *   the new ones.
 * - `read-new`: reads go to the new owners.
 */
export type PlanStep = 'prepare' | 'write-both' | 'read-new';

/** A topology change in progress. At most one runs at a time. */
export interface TopologyPlan {
  /** The epoch that started the plan. */
  readonly id: number;
  readonly step: PlanStep;
  /** The epoch that started the step. A node follows the step once it has applied this epoch. */
  readonly stepEpoch: number;
  readonly changes: readonly PlannedChange[];
  /** A paused plan moves no data and does not advance. */
  readonly paused: boolean;
  /**
   * The joining node whose outage paused the plan, which resumes when the node returns. Absent if
   * an operator paused it.
   */
  readonly pausedFor?: string | undefined;
  /** The plan has forgotten nodes, and can only finish. */
  readonly isFinal?: boolean | undefined;
  /**
   * For a range that no node gains, the next owners share the repair. Otherwise the driver does it
   * all.
   */
  readonly isShared?: boolean | undefined;
  /** Healing started the plan, to remove a machine that has been down for too long. */
  readonly isHealing?: boolean | undefined;
  /**
   * The id of the first plan in a series of interruptions; absent if there was none. Nodes keep
   * the data that they received since that plan began, so no purge watermark may rise.
   */
  readonly origin?: number | undefined;
  /** The plan that resumes when this one ends. */
  readonly interrupted?: InterruptedPlan | undefined;
}

/** A plan that waits for an urgent one. It has no effect on routing. */
type InterruptedPlan = Pick<TopologyPlan, 'id' | 'changes' | 'paused'>;

/** Whether a change removes or replaces a dead node, and may therefore interrupt a plan. */
export function isUrgent(change: PlannedChange): boolean {
  if (change.kind === 'leave') return change.isDead;
  return change.kind === 'join' && change.replaces !== undefined;
}

/** Returns the running plan if healing started it, and no operator has added to it. */
export function healingPlan({
  plan,
}: {
  readonly plan?: TopologyPlan | undefined;
}): TopologyPlan | undefined {
  const isChanged = plan?.origin !== undefined || plan?.isFinal === true;
  return plan?.isHealing === true && !isChanged ? plan : undefined;
}

/** Returns a plan's job id: `p-12`. */
export function jobOf({ id }: { readonly id: number }): string {
  return `p-${id}`;
}
