import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import {
  latestRate,
  type DataAmount,
  type MeasuredRate,
} from '../../core/rebalance/move-estimate.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import type { PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView, PlanView } from '../../core/rebalance/topology-views.js';
import { storedBytes } from '../../core/ring/bytes-of-ring.js';
import type { LayoutMember, RingLayout } from '../../core/ring/ring-layout.js';
import type { DescribedNode, DescribeView } from '../../core/views/describe-views.js';
import type { NamespacesView } from '../../core/views/namespace-views.js';
import type { ShownState } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';

/** One node's responses at a single epoch. */
export interface RingResponses {
  readonly described: DescribeView;
  readonly namespaces: NamespacesView;
  readonly status: StatusView;
}

/** The staged or running change, and the resulting layout. */
interface PendingRing {
  /** Undefined if the change is only staged. */
  readonly plan: PlanView | undefined;
  readonly changes: readonly PlannedChangeView[];
  readonly layout: RingLayout;
}

/** A snapshot of current and pending ownership, sufficient to answer any ring query locally. */
export interface RingSnapshot {
  readonly cluster: string;
  readonly viewedFrom: string;
  readonly atMs: number;
  readonly epoch: number;
  readonly now: RingLayout;
  readonly pending: PendingRing | undefined;
  /** The state of a current member. Joining or leaving takes precedence over liveness. */
  readonly stateOf: (nodeId: NodeId) => ShownState;
  /** Undefined if the node did not report its load. */
  readonly loadOf: (nodeId: NodeId) => number | undefined;
  /** Streaming rate limit per receiving node. */
  readonly streamBytesPerSecond: number;
  readonly measuredRate: MeasuredRate | undefined;
  /** One copy of all namespaces, as far as they are counted. */
  readonly data: DataAmount;
}

/** Builds a snapshot from the responses of one epoch. */
export function ringSnapshot({ described, namespaces, status }: RingResponses): RingSnapshot {
  const now: RingLayout = {
    members: described.nodes.map(memberOf),
    namespaces: namespaces.namespaces.map(({ id, name, replication }) => {
      return { id, name, replication };
    }),
    settings: { defaultReplicationFactor: described.replicationFactor },
  };
  const { plan, staged } = status;
  const changes = plan?.changes ?? staged;
  const planned = changes.map((change) => plannedChange(change, described, now));
  const layout = stateAfter(now, planned);
  const nodes = new Map(status.nodes.map((node) => [node.nodeId, node]));
  const usage = status.usage?.namespaces ?? [];
  return {
    cluster: status.cluster,
    viewedFrom: status.viewedFrom,
    atMs: status.atMs,
    epoch: described.epoch,
    now,
    streamBytesPerSecond: status.streamBytesPerSecond,
    measuredRate: latestRate(status.nodes.map(({ report }) => report)),
    data: {
      bytes: usage.reduce((sum, one) => sum + storedBytes(one), 0),
      records: usage.reduce((sum, { keys }) => sum + keys, 0),
    },
    pending: changes.length > 0 ? { plan, changes, layout } : undefined,
    stateOf: (nodeId) => nodes.get(nodeId)?.state ?? 'removed',
    loadOf: (nodeId) => nodes.get(nodeId)?.report?.loadBytes,
  };
}

function memberOf({
  nodeId,
  name,
  membership,
  tokens,
  host,
  rack,
  dc,
}: DescribedNode): LayoutMember {
  return { nodeId, name, state: membership, tokens, host, rack, dc };
}

/**
 * Converts a reported change to its metadata form. Reported changes name only existing nodes and
 * namespaces.
 */
function plannedChange(
  change: PlannedChangeView,
  { nodes }: DescribeView,
  { namespaces }: RingLayout,
): PlannedChange {
  const named = (name: string): DescribedNode | undefined =>
    nodes.find((node) => node.name === name && node.membership !== 'removed');
  switch (change.kind) {
    case 'replication': {
      const { id = 0 } = namespaces.find(({ name }) => name === change.namespace) ?? {};
      return { kind: 'replication', namespace: id, replication: change.replication };
    }
    case 'rebalance': {
      if (change.rack !== undefined)
        return { kind: 'rack', nodeId: named(change.node)?.nodeId ?? '', rack: change.rack };
      const moves = nodes.flatMap(({ nodeId, tokens, plannedTokens }) =>
        plannedTokens
          .filter((token) => !tokens.includes(token))
          .map((token) => ({ token, to: nodeId })),
      );
      return { kind: 'rebalance', moves };
    }
    case 'leave':
    case 'remove': {
      const nodeId = named(change.node)?.nodeId ?? '';
      return { kind: 'leave', nodeId, isDead: change.kind === 'remove' };
    }
    case 'join':
    case 'replace': {
      const { nodeId = '', plannedTokens: tokens = [] } = named(change.node) ?? {};
      return { kind: 'join', nodeId, tokens, replaces: named(change.replaces)?.nodeId };
    }
  }
}
