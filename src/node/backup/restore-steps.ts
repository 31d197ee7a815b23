import { coverageProblem } from '../../core/backup/coverage.js';
import { isUnstarted, stepByNode, unfinishedByNode } from '../../core/backup/restore-state.js';
import { expected } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { MetadataChange, NamespaceRestore } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { ownerQuorums } from '../../core/rebalance/owner-quorums.js';
import type { RecoveryReport } from '../../core/repair/repair-views.js';
import { namesText } from '../../stdx/wording.js';
import type { HintService } from '../hints/hint-service.js';
import { joinedView } from '../joined-view.js';
import { FACT } from '../membership/fact-names.js';
import type { Membership } from '../membership/membership.js';
import { driverOf } from '../rebalance/driver-choice.js';
import type { ContextParts } from '../services.js';
import type { RestoreWorkers } from './restore-workers.js';

interface RestoreStepsParts extends ContextParts<
  'ownId' | 'clock' | 'log' | 'metadata' | 'liveness' | 'events' | 'tasks'
> {
  /** Whether the node has no part of the backup. */
  readonly isEmpty: boolean;
  readonly facts: Pick<Membership, 'setFact' | 'liveFacts'>;
  readonly hints: Pick<HintService, 'recovered' | 'report'>;
  readonly recovery: () => RecoveryReport | undefined;
  readonly workers: RestoreWorkers;
}

const POLL_MS = 500;
/** Every member applies each entry, so a larger cluster gathers its shares for longer. */
const ENTRY_MS_PER_MEMBER = 100;
const STAND_IN_MS = 10_000;
/** Follows the first share in the fact of a node without a part. */
const EMPTY = 'empty';
/** Other nodes may still be delivering their hints. */
const WARN_AFTER_MS = 30_000;

/** Records the members' two steps of a restore by node. See src/restore/by-node/BY-NODE.md. */
export class RestoreSteps {
  readonly #parts: RestoreStepsParts;
  #comparing: { readonly sinceMs: number; readonly share: number } | undefined;
  #warnAtMs: number | undefined;
  /** Since when there are shares to record at an epoch. */
  #waiting: { readonly epoch: number; readonly sinceMs: number } | undefined;

  constructor(parts: RestoreStepsParts) {
    this.#parts = parts;
  }

  /** Resolves when the restore has ended, or the node stops. */
  async run(): Promise<void> {
    const { metadata, tasks, log } = this.#parts;
    while (!tasks.isStopping() && unfinishedByNode(joinedView(metadata).metadata)) {
      const view = joinedView(metadata);
      this.#publish(view);
      if (this.#isOwnTurn(view)) {
        await metadata
          .change((latest) => this.#decide(latest), LIMITS.requestMs)
          .catch((error: unknown) => {
            log.debug('could not record a step of the restore', { error: expected(error) });
          });
        this.#waiting = undefined;
        await tasks.pause(ENTRY_MS_PER_MEMBER * view.metadata.members.length);
      }
      await tasks.pause(POLL_MS);
    }
  }

  /** Gossips this node's share once it is done. */
  #publish(view: ClusterView): void {
    const { ownId, isEmpty, facts } = this.#parts;
    const restore = unfinishedByNode(view.metadata);
    const own = memberOf(view.metadata, ownId)?.joinedEpoch;
    if (restore === undefined || own === undefined) return;
    const { step, nodes, offset } = stepByNode(restore);
    if (!nodes.includes(own)) return;
    if (step === 'loading' && isEmpty) {
      // This warns if the other parts are too few.
      if (this.#isCovered(view, restore)) facts.setFact(FACT.restored, `${own} ${EMPTY}`);
    } else if (step === 'loading' ? this.#isLoaded(view) : this.#hasCompared(restore, own + offset))
      facts.setFact(FACT.restored, String(own + offset));
  }

  /**
   * One node records the shares of all, because hundreds of proposers would only outbid each other. The
   * others stand in, one after another, if the log stands still.
   */
  #isOwnTurn(view: ClusterView): boolean {
    const { ownId, liveness, clock } = this.#parts;
    const { epoch, members } = view.metadata;
    if (this.#decide(view) === undefined) {
      this.#waiting = undefined;
      return false;
    }
    if (this.#waiting?.epoch !== epoch) this.#waiting = { epoch, sinceMs: clock.monotonicMs() };
    const place = members.findIndex(({ nodeId }) => nodeId === ownId);
    const waitMs = ENTRY_MS_PER_MEMBER * members.length + STAND_IN_MS * (1 + place);
    const isOverdue = clock.monotonicMs() - this.#waiting.sinceMs > waitMs;
    return isOverdue || driverOf(view.metadata, liveness) === ownId;
  }

  #decide(view: ClusterView): MetadataChange | undefined {
    const { members, namespaces } = view.metadata;
    const restore = unfinishedByNode(view.metadata);
    if (restore === undefined) return undefined;
    const present = new Map(
      members.filter(({ state }) => state !== 'removed').map((one) => [one.joinedEpoch, one]),
    );
    const stated = new Set(this.#parts.facts.liveFacts(FACT.restored));
    const { step, nodes, offset } = stepByNode(restore);
    const done = nodes.filter((node) => {
      const member = present.get(node);
      // Only its recorded address keeps a member that loses its disk from reading the backup again.
      if (isUnstarted(member?.addresses.peerPort)) return false;
      if (step === 'comparing') return member === undefined || stated.has(String(node + offset));
      const hasNoPart = member === undefined || stated.has(`${node} ${EMPTY}`);
      return hasNoPart ? this.#isCovered(view, restore) : stated.has(String(node));
    });
    if (done.length === 0) return undefined;
    const missing = restore.missing.filter((share) => !done.includes(share - offset));
    const targets = namespaces.filter((one) => one.restore?.version === restore.version);
    const namespaceIds = targets.map(({ id }) => id);
    return { kind: 'set-restore', namespaceIds, restore: { ...restore, missing } };
  }

  /** A node with a part must deliver the hints in it, whose targets are members of the original. */
  #isLoaded({ metadata }: ClusterView): boolean {
    const { hints } = this.#parts;
    return hints.recovered && hints.report().every((one) => memberOf(metadata, one.target));
  }

  /**
   * The share of a node that has no part, or was removed, waits until the loaded parts hold every
   * quorum write, because any of the nodes that are still loading may lack its part too.
   */
  #isCovered(view: ClusterView, restore: NamespaceRestore): boolean {
    const { liveness, clock, events, facts } = this.#parts;
    const { members, namespaces } = view.metadata;
    const loading = stepByNode(restore).nodes;
    const absent = members
      .filter(({ joinedEpoch }) => loading.includes(joinedEpoch))
      .map(({ nodeId, name, state }) => ({ nodeId, name, state, reason: name }));
    // A changed ring no longer tells which nodes shared a range, so any of them may have.
    const isCovered = hasFirstRing(view, restore)
      ? coverageProblem(view, namespaces, absent) === undefined
      : loading.length < smallestQuorum(view);
    if (isCovered) return true;
    if (
      absent.some(({ nodeId, state }) => state !== 'removed' && liveness.stateOf(nodeId) !== 'up')
    )
      return false;
    const stated = new Set(facts.liveFacts(FACT.restored));
    // These parts are loaded, and only wait for their entry.
    if (loading.some((node) => stated.has(String(node)))) return false;
    if (clock.monotonicMs() < (this.#warnAtMs ??= clock.monotonicMs() + WARN_AFTER_MS))
      return false;
    this.#warnAtMs = Infinity;
    const message = `the restore cannot finish without the parts of ${namesText(absent.map(({ name }) => name))}: if they are damaged, restore another backup, or cancel the job to accept that writes and deletes may be missing`;
    events.emit({ kind: 'store', severity: 'bad', message });
    return false;
  }

  #hasCompared({ version }: NamespaceRestore, worker: number): boolean {
    const { recovery, clock, workers } = this.#parts;
    const report = recovery();
    if (report === undefined) return true;
    const nowMs = clock.monotonicMs();
    const share = report.back / Math.max(1, report.ranges);
    const start = (this.#comparing ??= { sinceMs: nowMs, share });
    const gained = share - start.share;
    const leftMs =
      gained > 0 ? Math.round(((nowMs - start.sinceMs) * (1 - share)) / gained) : undefined;
    workers.note({
      version,
      worker,
      progress: { step: 'comparing', share, movedBytes: 0, leftMs },
    });
    return false;
  }
}

function hasFirstRing({ metadata }: ClusterView, { workers }: NamespaceRestore): boolean {
  const first = metadata.members.filter(({ joinedEpoch }) => joinedEpoch <= workers / 2);
  const later = metadata.members.filter(({ joinedEpoch }) => joinedEpoch > workers / 2);
  return (
    metadata.plan === undefined &&
    first.filter(({ state }) => state !== 'removed').length === workers / 2 &&
    later.every(({ state }) => state === 'joining')
  );
}

/** All ranges of a namespace have quorums of the same sizes. */
function smallestQuorum(view: ClusterView): number {
  const quorumsOf = ownerQuorums(view.metadata);
  const quorums = userNamespaces(view.metadata.namespaces).flatMap((one) =>
    quorumsOf(one, view.ownersOf(one, 0)),
  );
  return Math.min(...quorums.map(({ needed }) => needed));
}
