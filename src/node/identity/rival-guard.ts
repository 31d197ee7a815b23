import { KvError } from '../../core/errors.js';
import type { Hello } from '../../core/messages.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { missingNodes } from '../../core/metadata/initial-nodes.js';
import { pause } from '../../env/pause.js';
import { formatAddress } from '../../stdx/address.js';
import { formatDuration } from '../../stdx/duration.js';
import type { ContextParts } from '../services.js';
import type { StartLog } from './start-log.js';

/** How long a node listens before it creates a cluster. Members dial a missing peer every 4 s. */
const LISTEN_MS = 5_000;

interface RivalGuardParts extends ContextParts<'name' | 'clock' | 'log' | 'metadata'> {
  readonly starts: Pick<StartLog, 'sinceMs'>;
  /** Whether the node is about to create a cluster at an address that others may know. */
  readonly listens: boolean;
  /** Whether the operator vouches that this cluster is meant to exist. */
  readonly isTrusted: boolean;
  /** Stops the node, and its later starts. */
  readonly end: (error: KvError) => void;
}

/**
 * Keeps a member that has lost its volume, and restarts with `--init`, from serving as a second
 * cluster. Its former peers reveal that by calling it.
 *
 * Any caller keeps a node from creating a cluster. An existing cluster stops only if the caller is
 * older, expects a member of this name, and the cluster has one node or still waits for its first
 * nodes. So a rival cannot stop the original, and a stray old node cannot stop an established cluster.
 */
export class RivalGuard {
  readonly #parts: RivalGuardParts;
  readonly #called = new AbortController();
  #refusal: KvError | undefined;

  constructor(parts: RivalGuardParts) {
    this.#parts = parts;
  }

  /** Gives former peers the time to call. @throws KvError KV_CLUSTER_MISMATCH if one does */
  async listen(): Promise<void> {
    const { clock, log, listens, isTrusted } = this.#parts;
    if (!listens || isTrusted) return;
    log.info(
      `creating a cluster in ${formatDuration(LISTEN_MS)}, unless an existing one expects a member at this address`,
    );
    await pause(clock, LISTEN_MS, this.#called.signal);
    if (this.#refusal !== undefined) throw this.#refusal;
  }

  /** Stops the node, and returns the reason, if a hello shows that it is a rival. */
  check(caller: Hello): KvError | undefined {
    const { name, listens, isTrusted, end } = this.#parts;
    const own = this.#parts.metadata.current()?.metadata;
    if (isTrusted || caller.clusterId === '' || caller.clusterId === own?.clusterId)
      return undefined;
    if (!(own === undefined ? listens : this.#hasDisplaced(own, caller))) return undefined;
    this.#refusal ??= rivalError(name, own?.clusterId, caller);
    end(this.#refusal);
    this.#called.abort();
    return this.#refusal;
  }

  #hasDisplaced(own: ClusterMetadata, { callee }: Hello): boolean {
    const { name, starts } = this.#parts;
    const isEstablished = own.members.length > 1 && missingNodes(own) === 0;
    return (
      !isEstablished && callee?.name === name && callee.callerSinceMs < (starts.sinceMs() ?? 0)
    );
  }
}

function rivalError(name: string, ownCluster: string | undefined, caller: Hello): KvError {
  const at = caller.address === undefined ? '' : ` at ${formatAddress(caller.address)}`;
  const member = caller.callee?.name ?? name;
  const [what, directory, otherwise] =
    ownCluster === undefined
      ? ['would create a second cluster', '', 'To create one anyway, add --trust init']
      : [
          `has created a second cluster, ${ownCluster}`,
          'an empty directory and ',
          'To keep or export the second cluster, start this directory on other ports with --trust init',
        ];
  return new KvError(
    'KV_CLUSTER_MISMATCH',
    `${caller.name}${at} expects ${member} of cluster ${caller.clusterId} at this address, and --init ${what}. ` +
      `If the volume of ${member} is only not mounted, mount it. If it is lost, start the node with ${directory}--join instead of --init, ` +
      `and replace ${member} with ${name}. ${otherwise}`,
    { hints: [`kv node replace ${member} --with ${name} --dry-run`] },
  );
}
