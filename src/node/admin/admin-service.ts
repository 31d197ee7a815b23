import { unfinishedByNode } from '../../core/backup/restore-state.js';
import { badUsage, KvError } from '../../core/errors.js';
import {
  METADATA_FORMAT,
  type ClusterMetadata,
  type Member,
  type NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { DEFAULT_NAMESPACE, namespaceNamed } from '../../core/metadata/namespaces.js';
import { effectiveReplication } from '../../core/metadata/replication.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import { holderOf } from '../../core/rebalance/in-place.js';
import { refuseOlderRelease } from '../../core/releases.js';
import type { RepairResult, RepairCall } from '../../core/repair/repair-views.js';
import { afterMoves } from '../../core/ring/rebalance.js';
import { tokenOf } from '../../core/ring/token.js';
import { stageOf } from '../../core/security/security-state.js';
import {
  hasSameGossip,
  type DescribedNode,
  type DescribeView,
} from '../../core/views/describe-views.js';
import type { EventsQuery, EventView, WatchTick } from '../../core/views/event-views.js';
import type { GossipView } from '../../core/views/gossip-views.js';
import type { HintReport, HintsAction, HintsDone } from '../../core/views/hint-views.js';
import { modeView } from '../../core/views/namespace-views.js';
import type { DrainView, NodeDetailView, NodeReport } from '../../core/views/node-views.js';
import type { OwnersQuery, OwnersView, RingView } from '../../core/views/ring-views.js';
import type { RouterReport, RouterReported } from '../../core/views/router-views.js';
import type { StatusQuery, StatusView } from '../../core/views/status-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { inBackground, nextTurn } from '../../pacing/incremental.js';
import { memoize } from '../../stdx/memoize.js';
import type { Steps } from '../../stdx/steps.js';
import { unreachable } from '../../stdx/unreachable.js';
import type { Inspection } from '../coordinator/inspect.js';
import type { HotKeys } from '../hot/hot-keys.js';
import type { OtherClusters } from '../identity/other-clusters.js';
import { joinedView } from '../joined-view.js';
import { withProgress } from '../rebalance/planned-views.js';
import type { TopologyAdmin } from '../rebalance/topology-admin.js';
import type { RepairJobs } from '../repair/repair-jobs.js';
import {
  ClusterReports,
  isLargeCluster,
  type ReportsQuery,
  reportsIn,
} from '../reports/cluster-reports.js';
import type { RouterTable } from '../reports/router-table.js';
import { nameOf, presentMembers, viewContext, type ViewContext } from '../reports/view-context.js';
import type { ContextParts } from '../services.js';
import type { EventLog } from '../readiness/event-log.js';
import { gossipView } from '../views/gossip-view.js';
import { NamespaceAdmin } from '../changes/namespace-admin.js';
import { SettingsAdmin, type SettingsAdminParts } from '../changes/settings-admin.js';
import type { NodeReadiness } from '../readiness/node-readiness.js';
import { ownersView } from '../views/owners-view.js';
import { rangesView } from '../views/ranges-view.js';
import { allRanges, ringView } from '../views/ring-view.js';
import { prepareShares, sharesOf } from '../views/shares.js';
import { nodeView, statusView } from './status-view.js';
import type { StorageAdmin } from '../changes/storage-admin.js';
import { UserAdmin } from '../changes/user-admin.js';

export interface AdminServiceParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'facts' | 'metadata' | 'liveness' | 'peers'
> {
  readonly name: string;
  readonly events: EventLog;
  readonly hlc: SettingsAdminParts['hlc'];
  /** Builds this node's report, with the liveness of these nodes or of all. */
  readonly report: (listed?: readonly NodeId[]) => NodeReport;
  readonly readiness: Pick<NodeReadiness, 'setDrained'>;
  /** Nodes of other clusters that this node has been in contact with. */
  readonly others: Pick<OtherClusters, 'all'>;
  /** Queries each replica of a key for its record. */
  readonly inspect: (
    key: Uint8Array,
    namespace: string,
  ) => Promise<ReadonlyMap<string, Inspection>>;
  /** The hints that this node stores for its peers. */
  readonly hints: HintControl;
  /** Admin operations on the local store. */
  readonly upkeep: StorageAdmin;
  /** Manual repair jobs on this node. */
  readonly repairJobs: RepairJobs;
  /** Admin operations that change the ring. */
  readonly topology: TopologyAdmin;
  readonly hot: HotKeys;
  /** The routers that report to this node. */
  readonly routers: RouterTable;
  /** Statistics of the local store. */
  readonly storeProperties: () => Promise<NodeDetailView['storage']>;
}

/** Serves the admin API for the whole cluster, from this node's point of view. */
export class AdminService {
  readonly #parts: AdminServiceParts;
  readonly #reports: ClusterReports;
  readonly #lastDescribed = new WeakMap<ClusterMetadata, readonly DescribedNode[]>();
  readonly namespaces: NamespaceAdmin;
  readonly users: UserAdmin;
  readonly settings: SettingsAdmin;

  constructor(parts: AdminServiceParts) {
    this.#parts = parts;
    const { clock, metadata, name, liveness } = parts;
    this.#reports = new ClusterReports(parts);
    this.users = new UserAdmin({ clock, metadata, liveness, reports: this.#reports, name });
    this.settings = new SettingsAdmin({ ...parts, reports: this.#reports });
    this.namespaces = new NamespaceAdmin({
      clock,
      metadata,
      reports: this.#reports,
      name,
    });
  }

  /** Admin operations that change the ring. */
  get topology(): TopologyAdmin {
    return this.#parts.topology;
  }

  /** Admin operations on the local store. */
  get upkeep(): StorageAdmin {
    return this.#parts.upkeep;
  }

  /** The busiest keys of the cluster. */
  get hot(): HotKeys {
    return this.#parts.hot;
  }

  /** Remembers a router's report. @throws KvError KV_NOT_READY, KV_USAGE, KV_FORMAT_UNKNOWN */
  reportRouter(report: RouterReport): RouterReported {
    const refusal = refuseOlderRelease('this router', report.release);
    if (refusal !== undefined) throw refusal;
    const { clusterId, epoch } = this.#view().metadata;
    this.#parts.routers.note(report);
    return { clusterId, epoch };
  }

  /**
   * Returns the information needed to join the cluster and route requests. Every client polls it,
   * so it contacts no peers and builds no report.
   */
  describe(): DescribeView {
    const { ownId, name, facts, clock } = this.#parts;
    const { metadata } = this.#view();
    return {
      atMs: clock.wallMs(),
      clusterId: metadata.clusterId,
      cluster: metadata.clusterName,
      nodeId: ownId,
      name,
      release: facts.release,
      epoch: metadata.epoch,
      opened: metadata.opened,
      replicationFactor: metadata.settings.defaultReplicationFactor,
      valueBytesMax: metadata.settings.valueBytesMax,
      nodes: this.#describeNodes(metadata),
      namespaces: describedNamespaces(metadata),
      formats: {
        metadata: METADATA_FORMAT,
        metadataInUse: metadata.minFormat,
        data: this.upkeep.dataFormat(),
      },
      stage: stageOf(metadata),
      ...(unfinishedByNode(metadata) && { restoring: true }),
    };
  }

  async status({ complete = false, about }: StatusQuery = {}): Promise<StatusView> {
    // An unknown name is for the caller to report: a removed node can still have hints.
    const { members } = this.#view().metadata;
    const ids = members.filter(({ name, nodeId }) => name === about || nodeId === about);
    const query = {
      complete: this.#sendsCompleteReports(complete),
      about: ids.map(({ nodeId }) => nodeId),
    };
    return await this.#buildStatus(await this.#collectReports(query));
  }

  async ring({ all }: { readonly all: boolean }): Promise<RingView> {
    const { clock } = this.#parts;
    const context = await this.#collectReports();
    await prepareShares(context.view, clock);
    return ringView(context, all ? await this.#compute(allRanges(context)) : []);
  }

  /** With `complete`, it lists each observer's view by name if that fits a message. */
  async gossip(complete = false): Promise<GossipView> {
    return await this.#compute(gossipView(await this.#collectReports(), complete));
  }

  /** Returns the owners of a key. With `offline`, it uses only the ring and queries no replicas. */
  async owners(
    key: Uint8Array,
    { offline, namespace = DEFAULT_NAMESPACE.name }: OwnersQuery,
  ): Promise<OwnersView> {
    if (key.length === 0) throw new KvError('KV_KEY_INVALID', 'a key must have at least one byte');
    const view = this.#view();
    const owners = view.ownersOf(namespaceNamed(view.metadata.namespaces, namespace), tokenOf(key));
    const context = await this.#collectReports({}, owners.write);
    const place = { key, namespace: namespaceNamed(context.view.metadata.namespaces, namespace) };
    const inspections = offline ? undefined : await this.#parts.inspect(key, namespace);
    return ownersView(context, place, inspections);
  }

  /**
   * Returns the details of one node, with its complete report.
   * @throws KvError KV_USAGE if no member has that name or id
   */
  async node(name: string): Promise<NodeDetailView> {
    const view = this.#view();
    const members = presentMembers({ view });
    const member = members.find((one) => one.name === name || one.nodeId === name);
    if (member === undefined)
      throw unknownNode(
        name,
        members.map((one) => one.name),
      );
    const { nodeId } = member;
    const [context, own] = await Promise.all([
      this.#collectReports({ about: [nodeId] }),
      isLargeCluster(members) ? this.#reports.fetch([nodeId], { complete: true }) : undefined,
    ]);
    await prepareShares(context.view, this.#parts.clock);
    const results = own ?? context.results;
    const node = nodeView({ ...context, results }, member, sharesOf(context.view));
    return {
      viewedFrom: nameOf(context, context.ownId),
      cluster: view.metadata.clusterName,
      node,
      seenBy: members
        .filter((one) => one !== member)
        .map((one) => livenessSeenBy(context, one, nodeId)),
      storage: node.viewing ? await this.#parts.storeProperties() : [],
    };
  }

  events(query: EventsQuery): readonly EventView[] {
    return this.#parts.events.select(query);
  }

  /**
   * Pauses, resumes, replays or purges this node's hints.
   * @throws KvError KV_USAGE if the target is not in the metadata, KV_NOT_READY, KV_OVERLOADED
   */
  async hints(action: HintsAction, target: string): Promise<HintsDone> {
    const { name: node } = this.#parts;
    return { node, hints: await controlHints(this.#parts.hints, action, this.#idOf(target)) };
  }

  /** Stops or resumes accepting clients on this node. */
  drain(drained: boolean): DrainView {
    const { readiness, report, ownId } = this.#parts;
    const { name: node, queuedBytes } = report([]);
    if (!drained && this.#view().metadata.maintenance?.includes(ownId) === true)
      throw new KvError(
        'KV_PLAN_REFUSED',
        `${node} is in maintenance mode and cannot accept clients`,
        {
          hints: [`kv node maintenance ${node} off`],
        },
      );
    readiness.setDrained(drained);
    return { node, drained, queuedBytes };
  }

  /**
   * Plans, starts, lists or cancels repairs driven by this node.
   * @throws KvError KV_USAGE, KV_OVERLOADED, KV_STORE_FAILED
   */
  async repair(call: RepairCall): Promise<RepairResult> {
    const { name: node, repairJobs } = this.#parts;
    switch (call.action) {
      case 'plan':
        return { node, plan: await repairJobs.plan(call.scope), jobs: [] };
      case 'start': {
        const { plan, job } = await repairJobs.start(call.scope);
        return { node, plan, jobs: [job] };
      }
      case 'jobs':
        return { node, plan: undefined, jobs: await repairJobs.list(call.job) };
      case 'cancel':
        return { node, plan: undefined, jobs: await repairJobs.cancel(call.job) };
    }
  }

  /** Returns a full snapshot of the cluster, with the events after sequence number `afterEvent`. */
  async tick(afterEvent: number, complete = false): Promise<WatchTick> {
    const { clock, events } = this.#parts;
    const context = await this.#collectReports({
      complete: this.#sendsCompleteReports(complete),
      isWatch: true,
    });
    const status = await this.#buildStatus(context);
    if (status.nodes.length > VIEW_LIMITS.completeMembers) await nextTurn(clock);
    const gossip = await this.#compute(gossipView(context, complete));
    const activity = this.#parts.liveness.activity?.();
    return { status, ring: ringView(context), gossip, activity, events: events.after(afterEvent) };
  }

  async #buildStatus(context: ViewContext): Promise<StatusView> {
    const { clock } = this.#parts;
    await prepareShares(context.view, clock);
    const progress =
      context.view.metadata.plan && this.topology.progress(reportsIn(context.results));
    const ranges = rangesView(context);
    await ranges.prepare(clock);
    return withProgress(await this.#compute(statusView(context, ranges.get())), progress);
  }

  #compute<T>(steps: Steps<T>): Promise<T> {
    return inBackground(this.#parts, steps);
  }

  /** Whether complete reports are wanted, and fit a message. */
  #sendsCompleteReports(complete: boolean): boolean {
    const { length } = presentMembers({ view: this.#view() });
    return complete && length <= VIEW_LIMITS.completeOnRequestMembers;
  }

  /** Collects the reports of `ids`, or of all members. */
  async #collectReports(query: ReportsQuery = {}, ids?: readonly NodeId[]): Promise<ViewContext> {
    const present = this.#view().metadata.members.filter((member) => member.state !== 'removed');
    const results = await this.#reports.fetch(ids ?? present.map((member) => member.nodeId), {
      skipsDown: true,
      ...query,
    });
    // The epoch may have advanced while the reports were collected, so read the view again.
    const view = this.#view();
    const { clock, ownId, liveness, others } = this.#parts;
    const otherClusters = others.all();
    return viewContext({ view, ownId, results, otherClusters, atMs: clock.wallMs() }, liveness);
  }

  #view(): ClusterView {
    return joinedView(this.#parts.metadata);
  }

  /**
   * Resolves a name or id to a member id, including removed members. Returns undefined for an empty
   * name.
   */
  #idOf(name: string): string | undefined {
    if (name === '') return undefined;
    const { members } = this.#view().metadata;
    const member =
      holderOf({ members }, name) ??
      members.findLast((one) => one.name === name || one.nodeId === name);
    if (member === undefined)
      throw unknownNode(
        name,
        members.filter(({ state }) => state !== 'removed').map((one) => one.name),
      );
    return member.nodeId;
  }

  /** Returns the same list until it changes, so that it is hashed and encoded only once. */
  #describeNodes(metadata: ClusterMetadata): readonly DescribedNode[] {
    const last = this.#lastDescribed.get(metadata);
    const nodes = metadata.members.map((member, at) =>
      this.#describeNode(member, last?.[at]?.plannedTokens ?? plannedTokens(metadata, member)),
    );
    if (last !== undefined && hasSameGossip(last, nodes)) return last;
    this.#lastDescribed.set(metadata, nodes);
    return nodes;
  }

  #describeNode(member: Member, planned: readonly number[]): DescribedNode {
    const { ownId, liveness } = this.#parts;
    // Prefer the gossiped address: without a voter majority, the one in the metadata can be long
    // out of date.
    const addresses = liveness.addressesOf(member.nodeId) ?? member.addresses;
    return {
      nodeId: member.nodeId,
      name: member.name,
      membership: member.state,
      liveness: member.nodeId === ownId ? 'up' : liveness.stateOf(member.nodeId),
      host: member.host,
      rack: member.rack,
      dc: member.dc,
      addressHost: addresses.host,
      clientPort: addresses.clientPort,
      peerPort: addresses.peerPort,
      httpPort: addresses.httpPort,
      tokens: member.tokens,
      plannedTokens: planned,
    };
  }
}

const describedNamespaces = memoize((metadata: ClusterMetadata) =>
  metadata.namespaces.map((one) => ({
    name: one.name,
    id: one.id,
    copies: effectiveReplication(metadata, one),
    defaultLevel: one.defaultLevel,
    ...modeView(one),
  })),
);

/** Returns the tokens that the running plan, or else the staged changes, will assign to a node. */
function plannedTokens({ plan, staged = [] }: ClusterMetadata, before: Member): readonly number[] {
  const changes = plan?.changes ?? staged;
  const join = changes.find((one) => one.kind === 'join' && one.nodeId === before.nodeId);
  if (join?.kind === 'join') return join.tokens;
  const rebalance = changes.find((one) => one.kind === 'rebalance');
  if (rebalance === undefined) return [];
  const [after] = afterMoves([before], rebalance.moves);
  return after === undefined || after === before ? [] : after.tokens;
}

function livenessSeenBy(
  context: ViewContext,
  observer: Member,
  nodeId: string,
): NodeDetailView['seenBy'][number] {
  const report = context.results.get(observer.nodeId)?.report;
  const liveness = report?.sightings.find((one) => one.nodeId === nodeId);
  return {
    node: observer.name,
    liveness: liveness?.liveness,
    phi: liveness?.phi,
    heartbeatAgeMs: liveness?.heartbeatAgeMs,
    roundTripMs: liveness?.roundTripMs,
    reason: liveness?.reason,
  };
}

/** Admin operations on a node's hints. An undefined target means all targets. */
interface HintControl {
  report(): readonly HintReport[];
  readonly marks: { readonly count: number };
  pause(target: string | undefined): void;
  resume(target: string | undefined): void;
  replay(target: string | undefined): void;
  purge(target: string): Promise<number>;
}

/**
 * Applies the action and returns the number of hints affected.
 * @throws KvError KV_USAGE for a purge without a target, KV_NOT_READY, KV_OVERLOADED
 */
async function controlHints(
  hints: HintControl,
  action: HintsAction,
  target: string | undefined,
): Promise<number> {
  switch (action) {
    case 'pause':
      hints.pause(target);
      break;
    case 'resume':
      hints.resume(target);
      break;
    case 'replay':
      hints.replay(target);
      break;
    case 'purge':
      if (target === undefined) throw badUsage('purging hints requires a node name');
      return await hints.purge(target);
    default:
      return unreachable(action);
  }
  const concerned = hints.report().filter((one) => target === undefined || one.target === target);
  return concerned.reduce((sum, { count }) => sum + count, 0);
}
