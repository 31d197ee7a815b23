import { KvError } from '../../../src/core/errors.js';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../../src/core/metadata/cluster-view.js';
import { nextVoters } from '../../../src/core/metadata/voters.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import type { Version } from '../../../src/core/version/version.js';
import { eachTurn } from '../../../src/host/turn.js';
import type { NodeRun } from '../../../src/sim/node-run.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimCluster } from '../../../src/sim/sim-cluster.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';

/** The virtual-time limit for any operation on a cluster. */
const LIMIT_MS = 60_000;

/** A cluster of complete nodes n1..nN on virtual time, with convenience methods for tests. */
export class BootedCluster extends SimCluster {
  static async of(
    size: number,
    seed = 1,
    prepare?: (cluster: SimCluster) => void,
  ): Promise<BootedCluster> {
    const cluster = new BootedCluster(new Scheduler(eachTurn), seed);
    prepare?.(cluster);
    await cluster.boot(size);
    return cluster;
  }

  /** Advances virtual time until the promise settles. */
  async run<T>(promise: Promise<T>): Promise<T> {
    return await this.scheduler.settle(promise, LIMIT_MS);
  }

  /** Returns the KvError that the promise rejects with. */
  async failure(promise: Promise<unknown>): Promise<KvError> {
    const end: unknown = await this.run(
      promise.then(
        () => undefined,
        (error: unknown) => error,
      ),
    );
    if (end instanceof KvError) return end;
    throw new Error('expected a KvError', { cause: end });
  }

  /** Starts a node that is expected to fail, and returns its startup or exit error. */
  async startRefused(name: string): Promise<KvError> {
    let run: NodeRun;
    try {
      run = await this.start(name);
    } catch (error) {
      if (error instanceof KvError) return error;
      throw error;
    }
    await this.until(() => run.ended() !== undefined);
    return this.reasonOf(run);
  }

  /** Returns the KvError that a node exited with. */
  reasonOf(run: NodeRun): KvError {
    const reason = run.ended();
    if (reason instanceof KvError) return reason;
    throw new Error(`${run.machine.name} did not exit with a KvError`, { cause: reason });
  }

  async until(condition: () => boolean, limitMs = LIMIT_MS): Promise<void> {
    await this.scheduler.until(condition, limitMs);
  }

  /** Waits until the voters have followed the members. Until then the cluster is not healthy. */
  async untilVotersChosen(): Promise<void> {
    const isChosen = ({ machine }: NodeRun): boolean =>
      nextVoters(this.view(machine.name).metadata) === undefined;
    await this.until(() => this.running().every(isChosen));
  }

  /** Runs one operation directly on the named coordinator, without a client. */
  async execute(name: string, operation: NodeOperation): Promise<ClientResult> {
    const request = requestOf(operation);
    return await this.run(
      new Promise<ClientResult>((resolve, reject) => {
        this.at(name).node.execute(request, 2_000, (result) => {
          if (result instanceof KvError) reject(result);
          else resolve(result);
        });
      }),
    );
  }

  /** Reads a key at level `one`, which a replica answers from its own store. */
  async heldBy(name: string, key: string): Promise<string | undefined> {
    const result = await this.execute(name, { kind: 'get', key, level: 'one' });
    return result.kind === 'read' ? text(result) : undefined;
  }

  /** Returns the liveness of `name` according to `observer`. */
  sees(observer: string, name: string): string | undefined {
    return this.at(observer)
      .node.admin.describe()
      .nodes.find((node) => node.name === name)?.liveness;
  }

  view(name: string): ClusterView {
    const view = this.at(name).node.metadata.current();
    assert(view !== undefined, `${name} is in a cluster`);
    return view;
  }

  epoch(name: string): number {
    return this.view(name).metadata.epoch;
  }

  /** Returns the names of a key's replicas according to the named node. */
  replicas(name: string, key: string): readonly string[] {
    const view = this.view(name);
    const { members, namespaces } = view.metadata;
    const [namespace] = namespaces;
    assert(namespace !== undefined, 'the default namespace always exists');
    const ids = view.placementOf(namespace).replicaSetOf(tokenOf(utf8Encode(key)));
    return ids.map((id) => members.find((member) => member.nodeId === id)?.name ?? id);
  }

  /** Finds a key whose replicas match the predicate. */
  keyWhere(name: string, likes: (replicas: readonly string[]) => boolean): string {
    for (let i = 0; i < 10_000; i++) if (likes(this.replicas(name, `k${i}`))) return `k${i}`;
    throw new Error('no key has matching replicas');
  }

  /** Permanently removes a member through `proposer`. */
  async remove(proposer: string, name: string): Promise<void> {
    const gone = ({ metadata }: ClusterView): MetadataChange | undefined => {
      const member = metadata.members.find((one) => one.name === name);
      assert(member !== undefined, `${name} is or was a member`);
      return member.state === 'removed' ? undefined : { kind: 'remove', nodeId: member.nodeId };
    };
    await this.run(this.at(proposer).node.metadata.change(gone, 5_000));
  }
}

/** An operation for `execute`. */
export interface NodeOperation {
  readonly kind: 'get' | 'put' | 'delete';
  readonly key: string;
  readonly namespace?: string;
  readonly value?: string;
  readonly level?: string;
  /** If undefined, the coordinator assigns the version. */
  readonly version?: Version | undefined;
  readonly ttlMs?: number;
}

function requestOf(operation: NodeOperation): ClientRequest {
  const { kind, key, value = '', level = 'quorum', version, ttlMs } = operation;
  const { namespace = 'default' } = operation;
  const common = { key: utf8Encode(key), namespace, level, trace: false };
  if (kind === 'get') return { ...common, kind };
  if (kind === 'delete') return { ...common, kind, version };
  return { ...common, kind, value: utf8Encode(value), ttlMs, version };
}

/** Decodes the value of a read, if it has one. */
export function text(result: { readonly value: Uint8Array | undefined }): string | undefined {
  return result.value === undefined ? undefined : utf8Decode(result.value);
}

/** Prepares a cluster whose test is about neither balance nor repair, which take much of its time. */
export function withLittleUpkeep(cluster: SimCluster): void {
  cluster.startOptions = { vnodes: 4, repairCycleMs: 86_400_000 };
}
