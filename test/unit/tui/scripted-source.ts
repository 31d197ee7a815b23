import type { HotQuery, HotView } from '../../../src/core/hot/hot-views.js';
import type { LatencyQuery, LatencyView } from '../../../src/core/latency/latency-views.js';
import type { TopologyView } from '../../../src/core/rebalance/topology-views.js';
import type { RepairJobView } from '../../../src/core/repair/repair-views.js';
import type { EventView, WatchTick } from '../../../src/core/views/event-views.js';
import type { HintsAction, HintsDone } from '../../../src/core/views/hint-views.js';
import type { JobView, NodeJobs } from '../../../src/core/views/job-views.js';
import type { OwnersView } from '../../../src/core/views/ring-views.js';
import type {
  NodeJobId,
  PlanChange,
  SourceNode,
  TickOptions,
  TickSource,
} from '../../../src/tui/source.js';
import { repairJob } from '../../../src/wording/job-progress.js';
import { FakeCalls } from '../../support/tui/fake-calls.js';
import { fakeLatency } from '../../support/tui/fake-latency.js';
import { fakeRepair, fakeTopology } from '../../support/tui/fake-plan.js';
import { fakeOwners } from '../../support/tui/fake-source.js';
import { HOT_VIEW } from '../../support/views/traffic-views.js';

interface Stream {
  readonly node: string;
  readonly ticks: WatchTick[];
  error: Error | undefined;
  wake: () => void;
}

/** A source whose replies and timing the test controls. */
export class ScriptedSource extends FakeCalls implements TickSource {
  /** The node of each `watch` call, in order. */
  readonly watchedNodes: (string | undefined)[] = [];
  readonly intervals: number[] = [];
  /** Nodes that refuse connections. */
  readonly refusing = new Set<string>();
  latencyCalls = 0;
  readonly hotQueries: HotQuery[] = [];
  past: readonly EventView[] = [];
  ownersError: Error | undefined;
  hasKeys = true;
  /** The tick that a stream sends as soon as it opens. */
  readonly #greeting: (node: string) => WatchTick | undefined;
  #stream: Stream | undefined;

  constructor(greeting: (node: string) => WatchTick | undefined) {
    super();
    this.#greeting = greeting;
  }

  async *watch({ node, intervalMs }: TickOptions, signal: AbortSignal): AsyncIterable<WatchTick> {
    this.watchedNodes.push(node?.name);
    this.intervals.push(intervalMs);
    const name = node?.name ?? 'n1';
    if (this.refusing.has(name)) throw new Error('connection refused');
    const greeting = this.#greeting(name);
    const stream: Stream = {
      node: name,
      ticks: greeting === undefined ? [] : [greeting],
      error: undefined,
      wake: () => undefined,
    };
    this.#stream = stream;
    const wake = (): void => stream.wake();
    signal.addEventListener('abort', wake);
    while (!signal.aborted) {
      if (stream.error !== undefined) throw stream.error;
      const tick = stream.ticks.shift();
      if (tick === undefined) await new Promise<void>((resolve) => (stream.wake = resolve));
      else yield tick;
    }
    signal.removeEventListener('abort', wake);
  }

  async latency({ sinceMs = 0 }: LatencyQuery): Promise<LatencyView> {
    this.latencyCalls += 1;
    return { ...fakeLatency(6), sinceMs };
  }

  async hot(query: HotQuery): Promise<HotView> {
    this.hotQueries.push(query);
    return HOT_VIEW;
  }

  /** Sends a tick on the open stream. */
  send(tick: WatchTick): void {
    this.#stream?.ticks.push(tick);
    this.#stream?.wake();
  }

  /** Breaks the open stream. */
  break(message = 'connection reset'): void {
    if (this.#stream === undefined) return;
    this.#stream.error = new Error(message);
    this.#stream.wake();
  }

  async owners(key: Uint8Array, _node: SourceNode | undefined): Promise<OwnersView> {
    if (this.ownersError !== undefined) throw this.ownersError;
    const owners = fakeOwners(key);
    if (this.hasKeys) return owners;
    return { ...owners, replicas: owners.replicas.map((one) => ({ ...one, copy: 'missing' })) };
  }

  /** The hint commands received. */
  readonly acted: string[] = [];
  /** Produces a node's reply to a hint command. */
  hintsResponse = async (node: SourceNode): Promise<HintsDone> => ({ node: node.name, hints: 10 });

  async hints(action: HintsAction, target: string, node: SourceNode): Promise<HintsDone> {
    this.acted.push(`${node.name} ${action} ${target}`);
    return await this.hintsResponse(node);
  }

  /**
   * The plan and repair requests received, such as `n1 topology`, `n2 jobs` or `n1 pause 12`.
   */
  readonly jobRequests: string[] = [];
  topologyResponse = async (): Promise<TopologyView> => fakeTopology({});
  repairsResponse = async (node: SourceNode): Promise<readonly RepairJobView[]> =>
    node.name === 'n2' ? [fakeRepair()] : [];
  cancelResponse = async (): Promise<RepairJobView | undefined> =>
    fakeRepair({ state: 'cancelled' });

  async topology(node: SourceNode | undefined): Promise<TopologyView> {
    this.jobRequests.push(`${node?.name ?? 'any'} topology`);
    return await this.topologyResponse();
  }

  async changePlan(
    { action, plan }: PlanChange,
    node: SourceNode | undefined,
  ): Promise<TopologyView> {
    this.jobRequests.push(`${node?.name ?? 'any'} ${action} ${plan}`);
    return await this.topologyResponse();
  }

  async jobs(node: SourceNode): Promise<NodeJobs> {
    this.jobRequests.push(`${node.name} jobs`);
    return { repairs: await this.repairsResponse(node), others: [] };
  }

  async cancelJob({ job }: NodeJobId, node: SourceNode): Promise<JobView | undefined> {
    this.jobRequests.push(`${node.name} cancel ${job}`);
    const repair = await this.cancelResponse();
    return repair && repairJob(repair);
  }

  async events(): Promise<readonly EventView[]> {
    return this.past;
  }
}
