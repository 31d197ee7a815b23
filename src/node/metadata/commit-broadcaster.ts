import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type {
  ClusterMetadata,
  MetadataEntry,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import { historyOf, type LogHistory } from '../../core/metadata/recoveries.js';
import { majority } from '../../core/metadata/voters.js';
import type { ContextParts } from '../services.js';

export interface CommitBroadcasterOptions extends ContextParts<
  'log' | 'buggify' | 'liveness' | 'peers'
> {
  readonly self: NodeId;
}

/**
 * Sends committed entries to live members. A member that misses one learns of the epoch through
 * gossip and pulls it.
 */
export class CommitBroadcaster {
  readonly #options: CommitBroadcasterOptions;

  constructor(options: CommitBroadcasterOptions) {
    this.#options = options;
  }

  /**
   * Sends an entry to all live members with bounded concurrency, voters first. `state` is the state
   * after the entry. Resolves when a majority of its voters has stored the entry, or when every
   * member has been tried.
   */
  broadcast(entry: MetadataEntry, state: ClusterMetadata): Promise<void> {
    const { self, liveness } = this.#options;
    const done = Promise.withResolvers<void>();
    let needed = majority(state.voters.length) - (state.voters.includes(self) ? 1 : 0);
    const note = (id: NodeId, stored: boolean): void => {
      if (stored && state.voters.includes(id)) needed -= 1;
      if (needed <= 0) done.resolve();
    };
    const others = state.members
      .filter((member) => member.state !== 'removed' && member.nodeId !== self)
      .map((member) => member.nodeId)
      .filter((id) => liveness.stateOf(id) !== 'down');
    const queue = [
      ...others.filter((id) => state.voters.includes(id)),
      ...others.filter((id) => !state.voters.includes(id)),
    ];
    const worker = async (): Promise<void> => {
      for (let id = queue.shift(); id !== undefined; id = queue.shift())
        note(id, await this.#sendTo(id, entry, historyOf(state)));
    };
    note(self, false);
    const workers = Array.from({ length: LIMITS.metadataLearnsAtOnce }, worker);
    Promise.all(workers).then(
      () => {
        done.resolve();
      },
      (error: unknown) => {
        done.reject(error);
      },
    );
    return done.promise;
  }

  async #sendTo(nodeId: NodeId, entry: MetadataEntry, history: LogHistory): Promise<boolean> {
    const { peers, log, buggify } = this.#options;
    if (buggify('metadata.forgetful-broadcaster')) return false;
    try {
      const reply = await peers
        .linkTo(nodeId)
        ?.meta({ kind: 'learn', entry, history }, LIMITS.metadataLearnMs);
      return reply?.kind === 'ok';
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      log.debug('could not send an epoch to a member', {
        peer: nodeId,
        epoch: entry.epoch,
        code: error.code,
      });
      return false;
    }
  }
}
