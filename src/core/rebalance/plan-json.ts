import { unreachable } from '../../stdx/unreachable.js';
import type { EndedPlan, LogRecovery, MetadataChange } from '../metadata/cluster-metadata.js';
import type { JsonReader } from '../metadata/json-reader.js';
import { readIds, readNode, readTokens } from '../metadata/node-json.js';
import type { InterruptedPlan, PlannedChange, TopologyPlan } from './topology-plan.js';

/** The entry kinds for plans, maintenance and recovery. */
export const PLAN_KINDS = [
  'stage-join',
  'stage-leave',
  'stage-replication',
  'stage-rebalance',
  'discard',
  'begin-plan',
  'interrupt-plan',
  'step-plan',
  'pause-plan',
  'forget',
  'revise-plan',
  'limit-streams',
  'maintain',
  'recover',
] as const;

type PlanKind = (typeof PLAN_KINDS)[number];

export function isPlanKind(kind: string): kind is PlanKind {
  return PLAN_KINDS.some((one) => one === kind);
}

/** Reads an entry of one of the `PLAN_KINDS`. @throws KvError KV_FORMAT_UNKNOWN */
export function readPlanEntry(kind: PlanKind, reader: JsonReader): MetadataChange {
  switch (kind) {
    case 'stage-join':
    case 'stage-leave':
      return readStagedNode(kind, reader);
    case 'stage-replication':
      return { kind, ...readReplication(reader) };
    case 'stage-rebalance':
      return { kind, moves: readMoves(reader) };
    case 'discard': {
      const { nodeId } = reader.object(['kind', 'nodeId']);
      return { kind, nodeId: nodeId.optional((item) => item.text()) };
    }
    case 'begin-plan':
      reader.object(['kind']);
      return { kind };
    case 'interrupt-plan':
      return { kind, plan: reader.object(['kind', 'plan']).plan.count() };
    case 'step-plan': {
      const { plan, to } = reader.object(['kind', 'plan', 'to']);
      const step = to.oneOf(['prepare', 'write-both', 'read-new', 'done', 'cancelled']);
      return { kind, plan: plan.count(), to: step };
    }
    case 'pause-plan': {
      const fields = reader.object(['kind', 'plan', 'paused', 'pausedFor']);
      return {
        kind,
        plan: fields.plan.count(),
        paused: fields.paused.flag(),
        ...pausedForIn(fields.pausedFor),
      };
    }
    case 'forget':
    case 'revise-plan':
      return readForgetting(kind, reader);
    case 'recover': {
      const { voters } = reader.object(['kind', 'voters']);
      return { kind, voters: readIds(voters) };
    }
    case 'maintain': {
      const { nodeId, on } = reader.object(['kind', 'nodeId', 'on']);
      return { kind, nodeId: nodeId.text(), on: on.flag() };
    }
    case 'limit-streams': {
      const fields = reader.object(['kind', 'bytesPerSecond']);
      return { kind, bytesPerSecond: fields.bytesPerSecond.optional((item) => item.count()) };
    }
    default:
      return unreachable(kind);
  }
}

function readStagedNode(kind: 'stage-join' | 'stage-leave', reader: JsonReader): MetadataChange {
  const during = reader.field('duringPlan').optional((item) => ({ duringPlan: item.flag() }));
  if (kind === 'stage-leave') return { kind, ...readLeave(reader, ['duringPlan']), ...during };
  const fields = reader.object(['kind', 'member', 'tokens', 'replaces', 'duringPlan']);
  return {
    kind,
    member: readNode(fields.member),
    tokens: readTokens(fields.tokens),
    replaces: fields.replaces.optional((item) => item.text()),
    ...during,
  };
}

function readForgetting(kind: 'forget' | 'revise-plan', reader: JsonReader): MetadataChange {
  if (kind === 'forget') {
    const { plan, nodeIds } = reader.object(['kind', 'plan', 'nodeIds']);
    return { kind, plan: plan.count(), nodeIds: readIds(nodeIds) };
  }
  const { plan, without } = reader.object(['kind', 'plan', 'without']);
  return { kind, plan: plan.count(), without: without.text() };
}

/** Reads a change that is staged or part of a plan. @throws KvError KV_FORMAT_UNKNOWN */
export function readPlannedChange(reader: JsonReader): PlannedChange {
  const kind = reader.field('kind').oneOf(['join', 'leave', 'replication', 'rebalance']);
  switch (kind) {
    case 'join': {
      const fields = reader.object(['kind', 'nodeId', 'tokens', 'replaces']);
      return {
        kind,
        nodeId: fields.nodeId.text(),
        tokens: readTokens(fields.tokens),
        replaces: fields.replaces.optional((item) => item.text()),
      };
    }
    case 'leave':
      return { kind, ...readLeave(reader) };
    case 'rebalance':
      return { kind, moves: readMoves(reader) };
    case 'replication':
      return { kind, ...readReplication(reader) };
    default:
      return unreachable(kind);
  }
}

type Replication = Omit<Extract<PlannedChange, { kind: 'replication' }>, 'kind'>;

function readReplication(reader: JsonReader): Replication {
  const fields = reader.object(['kind', 'namespace', 'replication', 'home']);
  const home = fields.home.optional((item) => item.text());
  return {
    namespace: fields.namespace.count(),
    replication: fields.replication.map((copies) => copies.count()),
    ...(home === undefined ? {} : { home }),
  };
}

type Leave = Omit<Extract<PlannedChange, { kind: 'leave' }>, 'kind'>;

function readLeave(reader: JsonReader, others: readonly 'duringPlan'[] = []): Leave {
  const fields = reader.object(['kind', 'nodeId', 'isDead', 'isForgotten', ...others]);
  const isForgotten = fields.isForgotten.optional((item) => item.flag());
  return {
    nodeId: fields.nodeId.text(),
    isDead: fields.isDead.flag(),
    ...(isForgotten === undefined ? {} : { isForgotten }),
  };
}

type Moves = Extract<PlannedChange, { kind: 'rebalance' }>['moves'];

function readMoves(reader: JsonReader): Moves {
  return reader.object(['kind', 'moves']).moves.list((item) => {
    const { token, to } = item.object(['token', 'to']);
    return { token: token.count(), to: to.text() };
  });
}

/** Reads a running plan. @throws KvError KV_FORMAT_UNKNOWN */
export function readPlan(reader: JsonReader): TopologyPlan {
  const fields = reader.object([
    'id',
    'step',
    'stepEpoch',
    'changes',
    'paused',
    'pausedFor',
    'isFinal',
    'origin',
    'interrupted',
  ]);
  return {
    id: fields.id.count(),
    step: fields.step.oneOf(['prepare', 'write-both', 'read-new']),
    stepEpoch: fields.stepEpoch.count(),
    changes: fields.changes.list(readPlannedChange),
    paused: fields.paused.flag(),
    ...pausedForIn(fields.pausedFor),
    ...fields.isFinal.optional((item) => ({ isFinal: item.flag() })),
    ...fields.origin.optional((item) => ({ origin: item.count() })),
    ...fields.interrupted.optional((item) => ({ interrupted: readInterrupted(item) })),
  };
}

function readInterrupted(reader: JsonReader): InterruptedPlan {
  const { id, changes, paused } = reader.object(['id', 'changes', 'paused']);
  return { id: id.count(), changes: changes.list(readPlannedChange), paused: paused.flag() };
}

function pausedForIn(reader: JsonReader): Pick<TopologyPlan, 'pausedFor'> {
  const pausedFor = reader.optional((item) => item.text());
  return pausedFor === undefined ? {} : { pausedFor };
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function readRecovery(reader: JsonReader): LogRecovery {
  const { epoch, id } = reader.object(['epoch', 'id']);
  return { epoch: epoch.count(), id: id.text() };
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function readEndedPlan(reader: JsonReader): EndedPlan {
  const fields = reader.object(['id', 'end', 'epoch', 'changes']);
  return {
    id: fields.id.count(),
    end: fields.end.oneOf(['done', 'cancelled']),
    epoch: fields.epoch.count(),
    changes: fields.changes.list((item) => item.text()),
  };
}
