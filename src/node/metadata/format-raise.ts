import { expected, type KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Hello } from '../../core/messages.js';
import {
  METADATA_FORMAT,
  type ClusterMetadata,
  type NodeId,
} from '../../core/metadata/cluster-metadata.js';
import { finishUpgrade } from '../../core/metadata/setting-changes.js';
import { majority } from '../../core/metadata/voters.js';
import { needsRaise, OLDEST_SERVED_FORMAT, refuseUnfinished } from '../../core/releases.js';
import type { HlcService } from '../../core/version/hlc.js';
import { joinedView } from '../joined-view.js';
import type { NodeReadiness } from '../readiness/node-readiness.js';
import type { NodeContext } from '../services.js';
import type { Decide } from './change-driver.js';
import { liveHellos } from './older-members.js';

export interface FormatRaiseParts extends NodeContext {
  readonly readiness: NodeReadiness;
  readonly hlc: Pick<HlcService, 'versionMs'>;
  /** Stops the node with a fatal error. */
  readonly end: (error: KvError) => void;
}

const RETRY_MS = 500;
const POLL_MS = 20;

/**
 * Raises a cluster that starts on older data to the oldest metadata format that this release serves.
 *
 * Until a node has applied that entry, it only gossips, votes and answers admin calls. So it stores
 * no record that the data's own release could not read. The entry needs only a majority of the
 * voters, because it changes no rule on which an absent node relies. Such a node learns the entry
 * before it serves, and an earlier release that cannot read the entry is refused.
 */
export class FormatRaise {
  readonly #parts: FormatRaiseParts;

  constructor(parts: FormatRaiseParts) {
    this.#parts = parts;
  }

  /**
   * Calls `serve` once the cluster has the format, which is at once unless the data is older.
   * @throws KvError KV_FORMAT_UNKNOWN if the cluster is rolling from an unfinished upgrade
   */
  async begin(serve: () => void): Promise<void> {
    if (this.#isNeeded()) await this.#checkMembers();
    if (this.#isNeeded()) this.#holdBack(serve);
    else serve();
  }

  #holdBack(serve: () => void): void {
    const { metadata, readiness, tasks, end } = this.#parts;
    readiness.setOlderData(
      `the cluster's data is from an earlier release: waiting for a majority of the voters to raise it to metadata format ${OLDEST_SERVED_FORMAT}`,
    );
    const unsubscribe = metadata.subscribe(() => {
      if (this.#isNeeded() || tasks.isStopping()) return;
      unsubscribe();
      serve();
      readiness.setOlderData(undefined);
    });
    tasks.spawn('format raise', () => this.#run().catch((error: unknown) => end(expected(error))));
  }

  /** Waits for at most `maxMs`, and only while enough voters are up to decide the entry. */
  async settle(maxMs: number): Promise<void> {
    const { clock, liveness, tasks, readiness } = this.#parts;
    const untilMs = clock.monotonicMs() + maxMs;
    const isUp = (nodeId: NodeId): boolean => liveness.stateOf(nodeId) !== 'down';
    while (this.#isNeeded() && this.#isMajority(isUp) && clock.monotonicMs() < untilMs) {
      if (tasks.isStopping() || readiness.failure() !== undefined) return;
      await tasks.pause(POLL_MS);
    }
  }

  async #run(): Promise<void> {
    const { metadata, hlc, ownId, random, tasks } = this.#parts;
    const decide: Decide = ({ metadata: { settings: before } }) => {
      const settings = finishUpgrade(before, Math.floor(hlc.versionMs()), OLDEST_SERVED_FORMAT);
      return settings === before ? undefined : { kind: 'set-settings', settings };
    };
    for (;;) {
      await tasks.pause(RETRY_MS * random.nextFloat());
      if (!this.#isNeeded() || tasks.isStopping()) return;
      const hellos = await this.#checkMembers();
      const isChecked = (id: NodeId): boolean =>
        id === ownId || hellos.some(({ nodeId }) => nodeId === id);
      // Only voters propose, because hundreds of nodes would outbid each other.
      if (this.#state().voters.includes(ownId) && this.#isMajority(isChecked))
        await metadata.change(decide, LIMITS.requestMs).catch(expected);
    }
  }

  /**
   * Returns the hellos of the running members.
   * @throws KvError if most of them run the previous release, because their operator may still want
   * to go back. A single member that was left behind stops nobody.
   */
  async #checkMembers(): Promise<readonly Hello[]> {
    const hellos = await liveHellos(this.#parts, this.#state().members);
    const { epoch } = this.#state();
    // A member with a later epoch may have finished the upgrade.
    const older = hellos.filter(
      ({ format, history }) => format < METADATA_FORMAT && (history?.epoch ?? 0) <= epoch,
    );
    if (this.#isNeeded() && older.length > hellos.length / 2) throw refuseUnfinished();
    return hellos;
  }

  #isMajority(counts: (voter: NodeId) => boolean): boolean {
    const { voters } = this.#state();
    return voters.filter(counts).length >= majority(voters.length);
  }

  #isNeeded(): boolean {
    return needsRaise(this.#state().settings);
  }

  #state(): ClusterMetadata {
    return joinedView(this.#parts.metadata).metadata;
  }
}
