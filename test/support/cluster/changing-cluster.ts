import type {
  TopologyChange,
  TopologyChangeRequest,
  TopologyView,
} from '../../../src/core/rebalance/topology-views.js';
import { decodeDataKey, DATA_KEYS } from '../../../src/core/version/data-key.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster, text } from './booted-cluster.js';

/** The keys written to every cluster before its ring changes. */
export const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`);

/** The virtual-time limit for a plan to finish and its data to be in place. */
export const MOVE_MS = 120_000;

/** A cluster with data, and methods for changing its ring. */
export class ChangingCluster extends BootedCluster {
  static override async of(
    size: number,
    seed = 1,
    prepare: (cluster: SimCluster) => void = () => undefined,
  ): Promise<ChangingCluster> {
    const cluster = new ChangingCluster(new Scheduler(eachTurn), seed);
    prepare(cluster);
    await cluster.boot(size);
    for (const key of KEYS) await cluster.put('n1', key, `v ${key}`);
    return cluster;
  }

  /** Starts a node that stages its join, and waits until all nodes see it as up. */
  async join(name: string): Promise<void> {
    const clusterId = this.running()[0]!.node.clusterId();
    const seeds = [peerAddressOf(this.running()[0]!.machine.name)];
    await this.run(this.start(name, { kind: 'join', clusterId, seeds }));
    await this.until(() => this.#allSee(name, 'up'));
  }

  /** Kills a node and waits until all others mark it down. */
  async lose(name: string): Promise<void> {
    this.kill(name);
    await this.until(() => this.#allSee(name, 'down'));
  }

  #allSee(name: string, state: string): boolean {
    return this.running().every(({ machine }) => this.sees(machine.name, name) === state);
  }

  async change(
    name: string,
    change: TopologyChange,
    how: Partial<Omit<TopologyChangeRequest, 'change'>> = {},
  ): Promise<TopologyView> {
    const { topology } = this.at(name).node.admin;
    const order = { change, checks: 'strict', commit: false, dryRun: false, ...how } as const;
    return await this.run(topology.change(order, 5_000));
  }

  /** Submits a change that is expected to fail, and returns the error message. */
  async refusal(
    name: string,
    change: TopologyChange,
    how: Partial<Omit<TopologyChangeRequest, 'change'>> = {},
  ): Promise<string> {
    const { topology } = this.at(name).node.admin;
    const order = { change, checks: 'strict', commit: false, dryRun: false, ...how } as const;
    return (await this.failure(topology.change(order, 5_000))).message;
  }

  /** Waits until the named node sees the running plan reach `step`. */
  async stepped(name: string, step: string): Promise<void> {
    await this.until(() => this.view(name).metadata.plan?.step === step, MOVE_MS);
  }

  /** Waits until every running node has seen the plan finish. */
  async planEnds(): Promise<void> {
    await this.until(
      () =>
        this.running().every(({ node }) => {
          const metadata = node.metadata.current()?.metadata;
          return metadata !== undefined && metadata.plan === undefined;
        }),
      MOVE_MS,
    );
  }

  async put(name: string, key: string, value: string): Promise<void> {
    await this.execute(name, { kind: 'put', key, value, level: 'quorum' });
  }

  async get(name: string, key: string, level = 'quorum'): Promise<string | undefined> {
    const result = await this.execute(name, { kind: 'get', key, level });
    assert(result.kind === 'read', 'a get returns a read result');
    return text(result);
  }

  /** Lists the members known to the named node, such as `n1 normal` or `n4 joining`. */
  members(name: string): readonly string[] {
    return this.view(name).metadata.members.map((member) => `${member.name} ${member.state}`);
  }

  /** Returns the keys stored on a machine's disk. */
  keysOn(name: string): readonly string[] {
    const keys = this.machine(name).disk.keys(SHARD_FOLDER, DATA_KEYS);
    return keys.map((key) => utf8Decode(decodeDataKey(key).key)).sort();
  }

  /** Whether each running node stores exactly the `keys` that it owns. */
  isInPlace(keys: readonly string[] = KEYS): boolean {
    const [first] = this.running();
    assert(first !== undefined, 'at least one node is running');
    return this.running().every(({ machine: { name } }) => {
      const own = keys.filter((key) => this.replicas(first.machine.name, key).includes(name));
      return JSON.stringify(this.keysOn(name)) === JSON.stringify(own.sort());
    });
  }
}
