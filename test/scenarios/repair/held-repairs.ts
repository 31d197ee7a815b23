import { vi } from 'vitest';
import type {
  RepairCall,
  RepairJobView,
  RepairScope,
} from '../../../src/core/repair/repair-views.js';
import type { NamespaceChange } from '../../../src/core/views/namespace-views.js';
import { GroupRepairs } from '../../../src/node/repair/group-repair.js';
import type { RepairGroup } from '../../../src/node/repair/repair-groups.js';
import { REPAIR_LIMITS } from '../../../src/node/repair/repair-limits.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

/** The time after which a repair's progress has been persisted. */
export const KEPT_MS = REPAIR_LIMITS.jobKeepMs + 500;

/**
 * A four-node cluster with four range groups. Repair jobs on n1 block before each group until the
 * test releases them.
 */
export class HeldRepairs {
  readonly cluster: BootedCluster;
  /** The groups that repair jobs have finished. */
  ended: RepairGroup[] = [];
  waiting: (() => void)[] = [];
  isHeld = true;

  private constructor(cluster: BootedCluster) {
    this.cluster = cluster;
  }

  static async open(): Promise<HeldRepairs> {
    const held = new HeldRepairs(await BootedCluster.of(4, 5));
    await held.cluster.execute('n1', { kind: 'put', key: 'before', value: 'v' });
    held.#hold();
    return held;
  }

  async call(call: RepairCall): Promise<readonly RepairJobView[]> {
    return (await this.cluster.run(this.cluster.at('n1').node.admin.repair(call))).jobs;
  }

  async begin(scope: RepairScope = {}): Promise<RepairJobView> {
    const [job] = await this.call({ action: 'start', scope });
    if (job === undefined) throw new Error('no job started');
    return job;
  }

  async jobs(): Promise<readonly RepairJobView[]> {
    return await this.call({ action: 'jobs', job: undefined });
  }

  async only(): Promise<RepairJobView> {
    const [job, ...more] = await this.jobs();
    if (job === undefined || more.length > 0) throw new Error('expected exactly one job');
    return job;
  }

  /** Creates or drops the `orders` namespace. */
  async orders(action: 'create' | 'drop'): Promise<void> {
    const namespace = {
      name: 'orders',
      mode: 'lww',
      replication: undefined,
      defaultTtlMs: undefined,
      defaultLevel: 'quorum',
    } as const;
    const change: NamespaceChange =
      action === 'create' ? { action, namespace } : { action, name: 'orders' };
    await this.cluster.run(this.cluster.at('n2').node.admin.namespaces.change(change, 5_000));
  }

  letGo(): void {
    for (const go of this.waiting.splice(0)) go();
  }

  /** Lets the repair finish this many groups and persist its progress. */
  async goOver(groups: number): Promise<void> {
    for (let i = 0; i < groups; i++) {
      const before = this.ended.length;
      await this.cluster.until(() => this.waiting.length > 0, 120_000);
      this.letGo();
      await this.cluster.until(() => this.ended.length > before);
      await this.cluster.scheduler.advance(KEPT_MS);
    }
  }

  /** Starts a repair of all ranges and lets it finish this many groups. */
  async cutOff(groups: number): Promise<RepairJobView> {
    const job = await this.begin();
    await this.goOver(groups);
    return job;
  }

  /** Crashes the driver. */
  kill(left: 'lost' | 'kept' = 'lost'): void {
    this.cluster.kill('n1', left);
    this.waiting = [];
  }

  /** Crashes and restarts the driver. */
  async killed(left: 'lost' | 'kept' = 'lost'): Promise<void> {
    this.kill(left);
    await this.cluster.start('n1');
  }

  /** Runs the only repair job to completion and returns it. */
  async toItsEnd(): Promise<RepairJobView> {
    this.isHeld = false;
    for (let i = 0; i < 300; i++) {
      this.letGo();
      const job = await this.only();
      if (job.state !== 'running') return job;
      await this.cluster.scheduler.advance(500);
    }
    throw new Error('the job did not finish');
  }

  /** Returns the driver's repair events since it started. */
  events(): readonly string[] {
    const { events } = this.cluster.at('n1').node;
    const told = events.after(0).filter(({ kind }) => kind === 'repair');
    return told.map(({ message }) => message);
  }

  #hold(): void {
    const hold = async (): Promise<void> => {
      if (this.isHeld) await new Promise<void>((resolve) => this.waiting.push(resolve));
    };
    const ended = (group: RepairGroup): void => void this.ended.push(group);
    const run: GroupRepairs['run'] = Reflect.get(GroupRepairs.prototype, 'run');
    vi.spyOn(GroupRepairs.prototype, 'run').mockImplementation(async function (
      this: GroupRepairs,
      group,
      order,
    ) {
      // Only repair jobs and plans set `onDone`, and only plans set `isEnough`.
      const isAsked = order.onDone !== undefined && order.isEnough === undefined;
      if (isAsked) await hold();
      const end = await run.call(this, group, order);
      if (isAsked) ended(group);
      return end;
    });
  }
}
