import { REPAIR_LIMITS } from '../../../src/core/repair/repair-limits.js';
import type { RepairRequest } from '../../../src/core/repair/repair-messages.js';
import type {
  RepairCall,
  RepairJobView,
  RepairScope,
} from '../../../src/core/repair/repair-views.js';
import { SLOT_SIZE } from '../../../src/core/ring/token.js';
import type { NamespaceChange } from '../../../src/core/views/namespace-views.js';
import { eachTurn } from '../../../src/host/turn.js';
import type { NodeRun } from '../../../src/sim/node-run.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';

/** The time after which a repair's progress has been persisted. */
export const KEPT_MS = REPAIR_LIMITS.jobKeepMs + 500;

/**
 * A four-node cluster with four range groups. The network holds the first request that a repair job
 * on n1 sends for each group, until the test releases it.
 */
export class HeldRepairs {
  readonly cluster: BootedCluster;
  /** The groups that repair jobs have completed on all owners, as a job's `at` shows them. */
  ended: string[] = [];
  /** The nodes that took part in a group although they did not own it when the job was planned. */
  readonly unplanned: string[] = [];
  waiting: (() => void)[] = [];
  isHeld = true;
  /** The steps of each group for which a run of n1 has already sent a request. */
  readonly #sent = new WeakMap<NodeRun, Set<string>>();

  private constructor(seed: number) {
    this.cluster = new BootedCluster(new Scheduler(eachTurn), seed);
  }

  static async open(seed = 5): Promise<HeldRepairs> {
    const held = new HeldRepairs(seed);
    faultyLinks(held.#steer)(held.cluster);
    await held.cluster.boot(4);
    await held.cluster.execute('n1', { kind: 'put', key: 'before', value: 'v' });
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
      await this.cluster.until(() => this.waiting.length > 0, 120_000);
      const { done } = await this.only();
      this.letGo();
      while ((await this.only()).done === done) await this.cluster.scheduler.advance(100);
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
    const logged = events.after(0).filter(({ kind }) => kind === 'repair');
    return logged.map(({ message }) => message);
  }

  readonly #steer: LinkFault = (link, run) => ({
    repair: async (request, remainingMs) => {
      const job = run.machine.name === 'n1' ? await jobOf(run, request) : undefined;
      if (job === undefined) return await link.repair(request, remainingMs);
      const sent = this.#sent.get(run) ?? new Set<string>();
      const step = `${job.id} ${request.namespace} ${job.at} ${job.step}`;
      const isFirst = !sent.has(step);
      this.#sent.set(run, sent.add(step));
      if (isFirst && job.step === 'begin' && this.isHeld)
        await new Promise<void>((resolve) => this.waiting.push(resolve));
      const reply = await link.repair(request, remainingMs);
      if (job.step === 'complete') {
        if (isFirst) this.ended.push(job.at);
        if (!job.at.split(' ').includes(link.address.host)) this.unplanned.push(link.address.host);
      }
      return reply;
    },
  });
}

/** Returns the job that begins or completes a group with this request, if there is one. */
async function jobOf(run: NodeRun, { body }: RepairRequest): Promise<RepairJobView | undefined> {
  if (!run.isUp() || (body.kind !== 'begin' && body.kind !== 'complete')) return undefined;
  const token = (body.runs[0]?.from ?? 0) * SLOT_SIZE;
  const { jobs } = await run.node.admin.repair({ action: 'jobs', job: undefined });
  return jobs.find(({ at, step }) => step === body.kind && Number.parseInt(at, 16) === token);
}
