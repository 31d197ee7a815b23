import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Hello } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { NodeEnv } from '../../env/env.js';
import type { TaskGroup } from '../../env/task-group.js';
import type { PeerAddress } from '../../env/transport.js';
import { within } from '../../env/within.js';
import type { LogService } from './metadata-service.js';

type PullEnv = Pick<NodeEnv, 'clock' | 'log' | 'transport'> & { readonly tasks: TaskGroup };

/** A peer that is silent for this long has stopped, at any gossip interval. */
const FORGET_MS = 30_000;
/**
 * The timeout of a pull. It is long, because this node's outdated log says nothing about the size
 * of the snapshot that it may get.
 */
const PULL_MS = 16 * LIMITS.metadataPullMs;
/**
 * One peer that replies is enough. The second pull keeps a silent peer from blocking the others.
 */
const PULLS_AT_ONCE = 2;

/**
 * Learns the log from members that joined while this node was down, or after its disk image was
 * taken. `LogPuller` asks only known members, which may all be gone or equally far behind.
 */
export class UnknownPeers {
  readonly #env: PullEnv;
  readonly #log: Pick<LogService, 'current' | 'pullFrom'>;
  readonly #pulling = new Set<NodeId | undefined>();
  #newer: { readonly name: string; readonly epoch: number; readonly atMs: number } | undefined;

  constructor(env: PullEnv, log: Pick<LogService, 'current' | 'pullFrom'>) {
    this.#env = env;
    this.#log = log;
  }

  /**
   * Pulls from an unknown member that has contacted this node with a later epoch. It also dials a
   * member that this node has refused, which may be the only one that can tell that this node runs
   * from an old disk image.
   */
  note({ clusterId, nodeId, name, history, address }: Hello, isAdmitted: boolean): void {
    if (clusterId !== this.#log.current()?.metadata.clusterId || !this.#isUnknown(nodeId)) return;
    const epoch = history?.epoch ?? 0;
    if (isAdmitted && epoch <= this.#epoch()) return;
    if (isAdmitted) this.#newer = { name, epoch, atMs: this.#env.clock.monotonicMs() };
    if (address !== undefined) void this.#pullAt({ nodeId, ...address });
  }

  /** Names an unknown member that runs with a later epoch than this node's, if there is one. */
  newer(): string | undefined {
    const { name, epoch = 0, atMs = 0 } = this.#newer ?? {};
    const isRecent = this.#env.clock.monotonicMs() - atMs < FORGET_MS;
    return isRecent && epoch > this.#epoch() ? name : undefined;
  }

  /** Pulls from those of the members that this node does not know, and waits briefly for them. */
  async pullFrom(members: readonly PeerAddress[]): Promise<void> {
    const pulls = members.filter(({ nodeId }) => this.#isUnknown(nodeId));
    if (pulls.length === 0) return;
    const all = Promise.all(pulls.map((address) => this.#pullAt(address)));
    await within(this.#env.clock, LIMITS.requestMs, all);
  }

  /** Rejects only on a bug. */
  async #pullAt(address: PeerAddress): Promise<void> {
    const { tasks } = this.#env;
    if (this.#pulling.size >= PULLS_AT_ONCE || this.#pulling.has(address.nodeId)) return;
    if (!tasks.isStopping()) await tasks.track('pull from an unknown member', this.#pull(address));
  }

  async #pull(address: PeerAddress): Promise<void> {
    this.#pulling.add(address.nodeId);
    const link = this.#env.transport.link(address);
    try {
      for (let before = -1; this.#epoch() > before;) {
        before = this.#epoch();
        await this.#log.pullFrom(link, PULL_MS, PULL_MS);
      }
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#env.log.debug('a pull from an unknown member failed', { ...address, code: error.code });
    } finally {
      link.close();
      this.#pulling.delete(address.nodeId);
    }
  }

  #isUnknown(nodeId: NodeId | undefined): boolean {
    const state = this.#log.current()?.metadata;
    return state !== undefined && nodeId !== undefined && memberOf(state, nodeId) === undefined;
  }

  #epoch(): number {
    return this.#log.current()?.metadata.epoch ?? 0;
  }
}
