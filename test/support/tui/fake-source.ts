import type { HotView } from '../../../src/core/hot/hot-views.js';
import type { LatencyView } from '../../../src/core/latency/latency-views.js';
import type { TopologyView } from '../../../src/core/rebalance/topology-views.js';
import type { WatchTick } from '../../../src/core/views/event-views.js';
import type { HintsAction, HintsDone } from '../../../src/core/views/hint-views.js';
import type { NodeJobs } from '../../../src/core/views/job-views.js';
import type { OwnersView } from '../../../src/core/views/ring-views.js';
import type { SourceNode, TickOptions, TickSource } from '../../../src/tui/source.js';
import { HOT_VIEW } from '../views/traffic-views.js';
import { FakeCalls } from './fake-calls.js';
import { fakeTick, type FakeCluster } from './fake-cluster.js';
import { fakeLatency } from './fake-latency.js';
import { fakeTopology } from './fake-plan.js';

/** The owners of any key in the fake cluster. */
export function fakeOwners(key: Uint8Array, viewedFrom = 'n1'): OwnersView {
  const owner = {
    forMs: 41_000,
    version: '0199f3a2b4c80000-5eed000000000001',
    expiresAtMs: undefined,
    error: undefined,
  };
  return {
    viewedFrom,
    key,
    token: 0x6b3f90c2,
    range: { start: 0x6b210000, end: 0x6b44a000 },
    quorum: 2,
    namespace: 'default',
    atMs: 1_760_000_000_000,
    alive: 2,
    replicas: [
      {
        ...owner,
        node: 'n2',
        rack: 'b',
        role: 'primary',
        state: 'up',
        copy: 'present',
        sizeBytes: 1434,
      },
      {
        ...owner,
        node: 'n3',
        rack: 'c',
        role: 'replica',
        state: 'up',
        copy: 'present',
        sizeBytes: 1434,
      },
      {
        ...owner,
        node: 'n4',
        rack: 'a',
        role: 'replica',
        state: 'down',
        copy: 'unknown',
        sizeBytes: undefined,
        version: undefined,
        expiresAtMs: undefined,
        error: { code: 'KV_UNREACHABLE', message: 'connection refused' },
      },
    ],
  };
}

/** A real-time source that emits one tick per interval, built from `at(second)`. */
export class LivingSource extends FakeCalls implements TickSource {
  readonly #at: (second: number) => FakeCluster;
  readonly #startMs = performance.now();
  /** Nodes that do not respond. */
  readonly dead = new Set<string>();
  readonly #streams = new Map<AbortController, string>();

  constructor(at: (second: number) => FakeCluster) {
    super();
    this.#at = at;
  }

  async *watch({ node, intervalMs }: TickOptions, signal: AbortSignal): AsyncIterable<WatchTick> {
    const viewedFrom = node?.name ?? 'n1';
    const own = new AbortController();
    this.#streams.set(own, viewedFrom);
    while (!signal.aborted) {
      if (this.dead.has(viewedFrom)) throw new Error(`${viewedFrom}: connection refused`);
      const second = Math.floor((performance.now() - this.#startMs) / 1000);
      yield fakeTick({ ...this.#at(second), second, viewedFrom });
      await sleep(intervalMs, [signal, own.signal]);
    }
  }

  owners(key: Uint8Array): Promise<OwnersView> {
    return Promise.resolve(fakeOwners(key));
  }

  async hints(_action: HintsAction, _target: string, node: SourceNode): Promise<HintsDone> {
    return { node: node.name, hints: 1 };
  }

  async latency(): Promise<LatencyView> {
    return fakeLatency(6);
  }

  async hot(): Promise<HotView> {
    return HOT_VIEW;
  }

  async topology(): Promise<TopologyView> {
    const { plan, staged } = this.#at(0);
    return fakeTopology(plan, staged);
  }

  async changePlan(): Promise<TopologyView> {
    return await this.topology();
  }

  async jobs(): Promise<NodeJobs> {
    return { repairs: [], others: [] };
  }

  async cancelJob(): Promise<undefined> {
    return undefined;
  }

  events(): Promise<WatchTick['events']> {
    return Promise.resolve(this.#at(0).events ?? []);
  }

  /** Breaks a node's streams and refuses new ones. */
  kill(name: string): void {
    this.dead.add(name);
    for (const [stream, viewed] of this.#streams) if (viewed === name) stream.abort();
  }
}

async function sleep(ms: number, signals: readonly AbortSignal[]): Promise<void> {
  let wake: (() => void) | undefined;
  let timer: NodeJS.Timeout | undefined;
  await new Promise<void>((resolve) => {
    wake = resolve;
    timer = setTimeout(resolve, ms);
    for (const signal of signals) signal.addEventListener('abort', wake);
  });
  clearTimeout(timer);
  for (const signal of signals) if (wake !== undefined) signal.removeEventListener('abort', wake);
}
