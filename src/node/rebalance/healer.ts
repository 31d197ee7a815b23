import { LIMITS } from '../../core/limits.js';
import { ringMembers } from '../../core/metadata/replication.js';
import type { HealingView } from '../../core/rebalance/healing-view.js';
import { healingPlan } from '../../core/rebalance/topology-plan.js';
import { isRefusal } from '../../core/views/link-failures.js';
import { inBackground } from '../../pacing/incremental.js';
import { reportsIn, type ClusterReports } from '../reports/cluster-reports.js';
import type { ContextParts } from '../services.js';
import { driverOf } from './driver-choice.js';
import { decideHealing, downMsOf, obstacleOf, type HealFacts } from './heal-decision.js';

export interface HealerParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'log' | 'metadata' | 'liveness' | 'events' | 'tasks'
> {
  readonly reports: Pick<ClusterReports, 'fetch'>;
}

/** An unchanged set of down nodes, and the last verdict on it that used reports. */
interface Outage {
  readonly key: string;
  readonly sinceMs: number;
  checkedMs: number;
  checked?: HealingView | undefined;
}

/** Feeds `decideHealing` on the plan driver, and proposes its entries. */
export class Healer {
  readonly #parts: HealerParts;
  #outage: Outage | undefined;
  #announced = '';

  constructor(parts: HealerParts) {
    this.#parts = parts;
  }

  /** Returns undefined if healing is off, or if another node decides. */
  report(): HealingView | undefined {
    const facts = this.#gatherFacts();
    const shown = facts && decideHealing(facts).shown;
    return shown?.state === 'waiting' ? (this.#outage?.checked ?? shown) : shown;
  }

  start(): void {
    const { log, tasks } = this.#parts;
    tasks.repeat('healer', {
      turn: () => this.#healIfDue(),
      restMs: LIMITS.planPollMs,
      onError: (error) => log.warn('healing could not change the metadata; retrying', { error }),
    });
  }

  async #healIfDue(): Promise<void> {
    const { clock, metadata, reports, tasks } = this.#parts;
    const facts = this.#gatherFacts();
    const outage = this.#outage;
    if (facts === undefined || outage === undefined) return;
    let decision = decideHealing(facts);
    if (decision.shown?.state === 'waiting') {
      const ids = ringMembers(facts.view.metadata).map(({ nodeId }) => nodeId);
      if (clock.monotonicMs() - outage.checkedMs < ids.length * LIMITS.healCheckMsPerNode) return;
      outage.checkedMs = clock.monotonicMs();
      const about = facts.down.map(({ nodeId }) => nodeId);
      const reported = { ...facts, reports: reportsIn(await reports.fetch(ids, { about })) };
      await inBackground(this.#parts, obstacleOf(reported).steps());
      decision = decideHealing(reported);
      outage.checked = decision.shown;
    }
    const { shown, entry } = decision;
    this.#announce(shown);
    if (entry === undefined || tasks.isStopping()) return;
    const holds = (): boolean =>
      this.#gatherFacts()?.view === facts.view && this.#outage === outage;
    await metadata.change(
      (view) => (view.metadata.epoch === facts.view.metadata.epoch && holds() ? entry : undefined),
      LIMITS.requestMs,
    );
  }

  #announce(shown: HealingView | undefined): void {
    const key = `${shown?.state ?? ''} ${shown?.reason ?? ''} ${shown?.nodes[0] ?? ''}`;
    if (key === this.#announced) return;
    this.#announced = key;
    if (shown?.dueInMs === undefined || shown.reason === 'maintenance') return;
    this.#parts.events.emit({
      kind: 'node',
      severity: 'warn',
      message: `healing ${shown.message}`,
    });
  }

  /**
   * Returns the input of `decideHealing`, or undefined if healing is off or another node drives. It
   * also restarts `#outage` when the down nodes, their maintenance marks or the setting change. A
   * node that reaches no voter acts as the driver, so that it can report why nothing is healed.
   */
  #gatherFacts(): HealFacts | undefined {
    const { clock, metadata, liveness, ownId } = this.#parts;
    const view = metadata.current();
    const isOn =
      view !== undefined && (view.metadata.healing ?? healingPlan(view.metadata)) !== undefined;
    if (!isOn || (driverOf(view.metadata, liveness) ?? ownId) !== ownId) {
      this.#outage = undefined;
      return undefined;
    }
    const { healing, maintenance = [] } = view.metadata;
    const down = ringMembers(view.metadata).filter(
      (one) => liveness.stateOf(one.nodeId) === 'down',
    );
    const marks = down.map(({ nodeId }) => [nodeId, maintenance.includes(nodeId)]);
    const key = JSON.stringify([healing, marks]);
    const nowMs = clock.monotonicMs();
    if (this.#outage?.key !== key) this.#outage = { key, sinceMs: nowMs, checkedMs: nowMs };
    return {
      view,
      down,
      downMs: Math.max(0, ...down.map(({ nodeId }) => downMsOf(liveness.livenessOf(nodeId)))),
      wallMs: clock.wallMs(),
      steadyMs: nowMs - this.#outage.sinceMs,
      works: (nodeId) => liveness.stateOf(nodeId) === 'up' && !liveness.hasFailed(nodeId),
      refuses: (nodeId) => isRefusal(liveness.linkFailure(nodeId)),
    };
  }
}
