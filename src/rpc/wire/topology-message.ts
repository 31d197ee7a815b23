import { badUsage } from '../../core/errors.js';
import {
  DC_CHOICES,
  type DcDecisions,
  type PlannedChangeView,
  type PlanPreview,
  type PlanView,
  type TopologyChange,
  type TopologyChangeRequest,
  type TopologyView,
} from '../../core/rebalance/topology-views.js';
import type {
  ChangeTopologyRequest,
  DcDecisions as DcDecisionsMessage,
  TopologyPlan,
  TopologyResponse,
  PlannedChange,
  PlanPreview as PlanPreviewMessage,
} from '../../generated/kv/v1/admin.js';
import { livenessOf, membershipOf } from './report-message.js';
import { wordOf } from './words.js';

const kindOf = wordOf('join', 'replace', 'leave', 'remove', 'replication', 'rebalance');
const stepOf = wordOf('prepare', 'write-both', 'read-new');
const endOf = wordOf('done', 'cancelled');
const repeatsOf = wordOf('running', 'done');
const lossOf = wordOf('recent-writes', 'everything');
const checkOf = wordOf(
  ...(['running', 'dead', 'maintenance', 'quorum', 'up'] as const),
  ...(['copies', 'nodes', 'disk', 'release'] as const),
);

/** Builds a `Topology` or `ChangeTopology` response. */
export function topologyToMessage(view: TopologyView): TopologyResponse {
  const { plan, preview } = view;
  return {
    ...view,
    staged: [...view.staged],
    ended: view.ended.map((one) => ({ ...one, changes: [...one.changes] })),
    plan: plan && planToMessage(plan),
    preview: preview && previewToMessage(preview),
  };
}

function previewToMessage({
  nodes,
  checks,
  namespaces = [],
  ...rest
}: PlanPreview): PlanPreviewMessage {
  return {
    ...rest,
    nodes: [...nodes],
    checks: [...checks],
    namespaces: namespaces.map((one) => ({
      ...one,
      newDcs: [...one.newDcs],
      needsLinkIn: [...one.needsLinkIn],
    })),
  };
}

function planToMessage({ interrupted, ...plan }: PlanView): TopologyPlan {
  return {
    ...plan,
    changes: [...plan.changes],
    interrupted: interrupted && { ...interrupted, changes: [...interrupted.changes] },
  };
}

/** Parses a `Topology` or `ChangeTopology` response. @throws BadFrame if it is invalid */
export function topologyFromMessage(message: TopologyResponse): TopologyView {
  const { preview, repeats } = message;
  return {
    ...message,
    ...plannedFromMessage(message),
    preview: preview && previewFromMessage(preview),
    ended: message.ended.map((one) => ({ ...one, end: endOf(one.end) })),
    repeats: repeats === undefined ? undefined : repeatsOf(repeats),
  };
}

/**
 * Parses the staged changes and running plan in a response.
 * @throws BadFrame for an unknown kind or step
 */
export function plannedFromMessage({
  staged,
  plan,
}: Pick<TopologyResponse, 'staged' | 'plan'>): Pick<TopologyView, 'staged' | 'plan'> {
  return {
    staged: staged.map(changeFromMessage),
    plan: plan && {
      ...plan,
      step: stepOf(plan.step),
      changes: plan.changes.map(changeFromMessage),
      interrupted: plan.interrupted && {
        id: plan.interrupted.id,
        changes: plan.interrupted.changes.map(changeFromMessage),
      },
    },
  };
}

function changeFromMessage(message: PlannedChange): PlannedChangeView {
  return { ...message, kind: kindOf(message.kind) };
}

function previewFromMessage(message: PlanPreviewMessage): PlanPreview {
  const namespaces = message.namespaces.map(({ mayLose, ...one }) => ({
    ...one,
    mayLose: mayLose === undefined ? undefined : lossOf(mayLose),
  }));
  return {
    ...message,
    namespaces: namespaces.length === 0 ? undefined : namespaces,
    nodes: message.nodes.map((node) => ({
      ...node,
      membership: membershipOf(node.membership),
      liveness: livenessOf(node.liveness),
    })),
    checks: message.checks.map((check) => ({ ...check, name: checkOf(check.name) })),
  };
}

const NOTHING: Omit<ChangeTopologyRequest, 'action' | 'checks' | 'commit' | 'dryRun'> = {
  node: '',
  by: '',
  namespace: '',
  replication: {},
  plan: 0,
  expected: [],
  moves: [],
  racks: {},
  lose: [],
  isMinorityMeant: false,
};

/** Builds a `ChangeTopology` request. */
export function changeRequestToMessage({
  change,
  decisions,
  ...how
}: TopologyChangeRequest): ChangeTopologyRequest {
  const { node = '', ...rest } = { node: '', ...change };
  return {
    ...{ ...NOTHING, ...rest, node, ...how },
    ...('isForgotten' in change && change.isForgotten && { action: `${change.action}-and-forget` }),
    expected: [...(how.expected ?? [])],
    lose: 'lose' in change ? [...(change.lose ?? [])] : [],
    decisions: decisions && decisionsToMessage(decisions),
  };
}

function decisionsToMessage(decisions: DcDecisions): DcDecisionsMessage {
  const { keep = [], copy = [], copyLocal = [], acceptsLink = false } = decisions;
  return { ...decisions, keep: [...keep], copy: [...copy], copyLocal: [...copyLocal], acceptsLink };
}

function decisionsFromMessage(message: DcDecisionsMessage): DcDecisions {
  const others = DC_CHOICES.find((one) => one === message.others);
  if (others !== message.others) throw badUsage(`others must be one of ${DC_CHOICES.join(', ')}`);
  return { ...message, others };
}

const CHECKS = ['strict', 'enabled', 'skip'] as const;

/**
 * Parses a `ChangeTopology` request.
 * @throws KvError KV_USAGE for an unknown action or check mode
 */
export function changeRequestFromMessage(message: ChangeTopologyRequest): TopologyChangeRequest {
  const { commit, dryRun, expected } = message;
  const checks = CHECKS.find((one) => one === (message.checks === '' ? 'strict' : message.checks));
  if (checks === undefined)
    throw badUsage(`checks must be strict, enabled or skip, not ${message.checks}`);
  const decided = message.decisions && { decisions: decisionsFromMessage(message.decisions) };
  const request = { change: changeOf(message), checks, commit, dryRun, ...decided };
  return expected.length === 0 ? request : { ...request, expected };
}

function changeOf(message: ChangeTopologyRequest): TopologyChange {
  const { action, node, by, namespace, replication, plan, bytesPerSecond, moves, isMinorityMeant } =
    message;
  switch (action) {
    case 'leave':
    case 'remove':
    case 'forget':
    case 'maintain':
    case 'serve':
      if (message.host === undefined) return { action, node };
      if (node !== '') throw badUsage('give either a node or a host, not both');
      return { action, host: message.host };
    case 'replace':
      return { action, node, by };
    case 'replace-and-forget':
      return { action: 'replace', node, by, isForgotten: true };
    case 'replace-host':
      return { action, host: message.host ?? '', by };
    case 'replace-host-and-forget':
      return { action: 'replace-host', host: message.host ?? '', by, isForgotten: true };
    case 'replicate':
      return { action, namespace, replication, home: message.home };
    case 'add-dc':
      return { action, dc: message.dc ?? '' };
    case 'retire-dc':
    case 'abandon-dc':
      return { action, dc: message.dc ?? '', to: message.to, lose: message.lose };
    case 'recover':
      return { action, isMinorityMeant };
    case 'rebalance':
      return { action, moves };
    case 'set-racks':
      return { action, racks: message.racks };
    case 'discard':
      return { action, node: node === '' ? undefined : node };
    case 'commit':
      return { action };
    case 'heal':
      return { action, afterMs: message.afterMs };
    case 'limit':
      return { action, bytesPerSecond };
    case 'pause':
    case 'resume':
    case 'cancel':
      return { action, plan };
    default:
      throw badUsage(
        `unknown topology action ${JSON.stringify(action)}: use leave, remove, forget, replace, replace-and-forget, replace-host, replace-host-and-forget, replicate, rebalance, set-racks, discard, commit, pause, resume, cancel, limit, heal, maintain, serve, recover, add-dc, retire-dc, abandon-dc`,
      );
  }
}
