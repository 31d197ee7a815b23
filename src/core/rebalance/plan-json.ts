import type { EndedPlan } from '../metadata/cluster-metadata.js';
import {
  count,
  counts,
  flag,
  listOf,
  mapOf,
  objectOf,
  oneOf,
  optional,
  orUndefined,
  text,
  type Read,
} from '../metadata/json-reader.js';
import { readNode } from '../metadata/node-json.js';
import type { PlannedChange, TopologyPlan } from './topology-plan.js';

const LEAVE = { nodeId: text, isDead: flag, isForgotten: optional(flag) };
const REPLICATION = {
  namespace: count,
  replication: mapOf(count),
  home: optional(text),
  isDerived: optional(flag),
};
const REBALANCE = { moves: listOf(objectOf({ token: count, to: text })) };
const RACK = { nodeId: text, rack: text };
const EDITS = listOf(
  objectOf({
    id: count,
    replication: optional(mapOf(count)),
    home: optional(text),
    isDerived: optional(flag),
    defaultLevel: optional(text),
  }),
);

/** The fields of each entry kind for plans, maintenance and recovery. */
export const PLAN_CHANGES = {
  'stage-join': {
    member: readNode,
    tokens: counts,
    replaces: orUndefined(text),
    alias: optional(text),
    duringPlan: optional(flag),
  },
  'stage-leave': { ...LEAVE, duringPlan: optional(flag) },
  'stage-replication': REPLICATION,
  'stage-rebalance': REBALANCE,
  'stage-racks': { racks: listOf(objectOf(RACK)) },
  discard: { nodeId: orUndefined(text) },
  'begin-plan': {},
  'alter-and-begin': { namespaces: EDITS },
  'remove-dc': { dc: text, isForgotten: flag, namespaces: EDITS },
  'interrupt-plan': { plan: count },
  'step-plan': {
    plan: count,
    to: oneOf(['prepare', 'write-both', 'read-new', 'done', 'cancelled']),
  },
  'pause-plan': { plan: count, paused: flag, pausedFor: optional(text) },
  forget: { plan: count, nodeIds: listOf(text) },
  'revise-plan': { plan: count, without: text },
  'limit-streams': { bytesPerSecond: orUndefined(count) },
  'set-healing': { afterMs: orUndefined(count) },
  'begin-healing': { nodeIds: listOf(text) },
  'end-healing': { nodeIds: listOf(text) },
  maintain: { nodeId: text, on: flag },
  recover: { voters: listOf(text) },
};

/** Reads a change that is staged or part of a plan. */
export const readPlannedChange: Read<PlannedChange> = (reader) =>
  reader.variant({
    join: { nodeId: text, tokens: counts, replaces: orUndefined(text) },
    leave: LEAVE,
    replication: REPLICATION,
    rebalance: REBALANCE,
    rack: RACK,
  });

/** Reads a running plan. */
export const readPlan: Read<TopologyPlan> = objectOf({
  id: count,
  step: oneOf(['prepare', 'write-both', 'read-new']),
  stepEpoch: count,
  changes: listOf(readPlannedChange),
  paused: flag,
  pausedFor: optional(text),
  isFinal: optional(flag),
  isShared: optional(flag),
  isHealing: optional(flag),
  origin: optional(count),
  interrupted: optional(objectOf({ id: count, changes: listOf(readPlannedChange), paused: flag })),
});

export const readEndedPlan: Read<EndedPlan> = objectOf({
  id: count,
  end: oneOf(['done', 'cancelled']),
  epoch: count,
  changes: listOf(text),
});
