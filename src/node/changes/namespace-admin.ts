import { LIMITS } from '../../core/limits.js';
import type {
  ClusterMetadata,
  MetadataChange,
  Namespace,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { editedOptions } from '../../core/metadata/namespace-options.js';
import { createNamespace, namespaceNamed } from '../../core/metadata/namespaces.js';
import { effectiveReplication } from '../../core/metadata/replication.js';
import { checkOwnGrace } from '../../core/metadata/setting-changes.js';
import { graceOf } from '../../core/repair/cut-offs.js';
import type { Requester } from '../../core/security/requester.js';
import type {
  NamespaceChange,
  NamespaceChanged,
  NamespacesView,
  NamespaceView,
} from '../../core/views/namespace-views.js';
import { assert } from '../../stdx/assert.js';
import { joinedView } from '../joined-view.js';
import { checkReplicasExist } from '../rebalance/check-replicas-remain.js';
import type { ClusterReports } from '../reports/cluster-reports.js';
import { membersBehind } from '../reports/members-behind.js';
import type { ContextParts } from '../services.js';
import { keepsLonger, refuseShorterGrace, refuseUnseenPurges } from './grace-change.js';

export interface NamespaceAdminParts extends ContextParts<'clock' | 'metadata'> {
  readonly reports: Pick<ClusterReports, 'fetch'>;
  /** The name of this node. */
  readonly name: string;
}

/** Lists namespaces and changes them through the metadata log. */
export class NamespaceAdmin {
  readonly #parts: NamespaceAdminParts;

  constructor(parts: NamespaceAdminParts) {
    this.#parts = parts;
  }

  /** @throws KvError KV_NOT_READY if the node has not joined a cluster */
  view(): NamespacesView {
    const { metadata } = joinedView(this.#parts.metadata);
    return {
      viewedFrom: this.#parts.name,
      cluster: metadata.clusterName,
      epoch: metadata.epoch,
      namespaces: metadata.namespaces.map((one) => viewOf(metadata, one)),
      graceMs: metadata.settings.graceMs,
    };
  }

  /**
   * Commits a change, then waits briefly for all reachable nodes to apply it. Those nodes can then
   * serve a new namespace immediately.
   * @throws KvError KV_NAMESPACE_UNKNOWN, KV_NAMESPACE_EXISTS, KV_USAGE, KV_LEVEL_UNKNOWN,
   * KV_LEVEL_NOT_HERE, KV_NO_VOTER_MAJORITY, KV_SETTING_REFUSED
   */
  async change(
    change: NamespaceChange,
    remainingMs: number,
    by?: Requester,
  ): Promise<NamespaceChanged> {
    const { clock, metadata } = this.#parts;
    const endMs = clock.monotonicMs() + remainingMs;
    let before: Namespace | undefined;
    const decide = (view: ClusterView): MetadataChange | Promise<MetadataChange> => {
      const { metadata: state } = view;
      before =
        change.action === 'create' ? undefined : namespaceNamed(state.namespaces, change.name);
      if (change.action === 'create' && (state.plan ?? state.staged) !== undefined)
        // `createNamespace` runs first, so an invalid namespace is reported before any conflict
        // with the plan.
        checkReplicasExist(createNamespace(state, change.namespace), change.namespace);
      const entry = entryOf(change, before);
      if (entry.kind === 'create-namespace' && entry.namespace.graceMs !== undefined)
        checkOwnGrace(entry.namespace, state.settings, 0);
      if (entry.kind !== 'alter-namespace' || before === undefined) return entry;
      const after = { ...before, graceMs: entry.graceMs, changesMs: entry.changesMs };
      const isLonger = keepsLonger([state.settings, before], [state.settings, after]);
      if (entry.graceMs === before.graceMs && !isLonger) return entry;
      return this.#checkNewAges(view, { before, after }, endMs).then(() => entry);
    };
    const view = await metadata.change(decide, remainingMs, by);
    const { metadata: state } = view;
    const name = change.action === 'create' ? change.namespace.name : change.name;
    const namespace = state.namespaces.find((one) => one.name === name) ?? before;
    assert(namespace !== undefined, 'the namespace exists before or after the change');
    const propagationMs = Math.min(LIMITS.namespacePropagationMs, endMs - clock.monotonicMs());
    return {
      node: this.#parts.name,
      cluster: state.clusterName,
      epoch: state.epoch,
      namespace: viewOf(state, namespace),
      behind: await membersBehind(this.#parts, view, propagationMs),
    };
  }

  /** Checks a change of the grace or the feed, which both decide when tombstones are purged. */
  async #checkNewAges(
    view: ClusterView,
    { before, after }: Readonly<Record<'before' | 'after', Namespace>>,
    endMs: number,
  ): Promise<void> {
    const { settings } = view.metadata;
    const fromMs = graceOf(settings, before);
    checkOwnGrace(after, settings, fromMs);
    const leftMs = endMs - this.#parts.clock.monotonicMs();
    const waitMs = Math.min(LIMITS.namespacePropagationMs, leftMs / 2);
    const away = await membersBehind(this.#parts, view, waitMs);
    if (graceOf(settings, after) < fromMs) refuseShorterGrace(away);
    if (keepsLonger([settings, before], [settings, after]))
      refuseUnseenPurges(view, away, [before]);
  }
}

function entryOf(change: NamespaceChange, before: Namespace | undefined): MetadataChange {
  if (change.action === 'create') return { kind: 'create-namespace', namespace: change.namespace };
  assert(before !== undefined, 'the namespace was looked up');
  if (change.action === 'drop') return { kind: 'drop-namespace', id: before.id };
  return { kind: 'alter-namespace', id: before.id, ...editedOptions(before, change) };
}

function viewOf(state: ClusterMetadata, stored: Namespace): NamespaceView {
  const { feed: _, cancelledRestoreMs: __, ...namespace } = stored;
  return { ...namespace, copies: effectiveReplication(state, namespace) };
}
