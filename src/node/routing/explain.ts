import { KvError, type ReplicaReport } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { endOf, isLasting } from '../../core/snapshot.js';
import { countOf } from '../../stdx/wording.js';
import { isAlive, reportLiveness, type ReplicaLiveness } from './replica-outcome.js';
import type { OwnerSet } from './replica-plan.js';
import type { ReplicaPlan } from './replica-plan.js';
import type { ReplicaRouter } from './replica-router.js';
import type { QuorumGroup, Requirement } from './requirement.js';

export type OperationKind = 'read' | 'write';

/**
 * Returns a quorum group with too few live replicas, if any. `alive` is indexed by plan position.
 */
export function findUnavailable(
  requirement: Requirement,
  alive: readonly boolean[],
): QuorumGroup | undefined {
  for (const group of requirement.groups) {
    let count = 0;
    for (const member of group.members) if (alive[member] === true) count += 1;
    if (count < group.needed) return group;
  }
  return undefined;
}

/**
 * Builds a KV_UNAVAILABLE error: `unavailable: write needs 2 of 3 replicas, 1 is alive (n1 alive,
 * n2 down 14s, n3 down 2s)`.
 */
export function unavailable(
  operation: OperationKind,
  group: QuorumGroup,
  liveness: readonly ReplicaLiveness[],
): KvError {
  const members = group.members.map((member) => liveness[member]!);
  const states = members.map(describeLiveness).join(', ');
  const brief = `${operation} needs ${describeNeed(group)}, ${areAlive(aliveIn(group, liveness))}`;
  return new KvError('KV_UNAVAILABLE', `unavailable: ${brief} (${states})`, {
    brief,
    outcome: 'not_applied',
    replicas: members.map(reportLiveness),
    hints: ['kv status'],
  });
}

/** The causes that keep their code, because the advice for them differs. */
const DISTINCT_CAUSES = [
  'KV_CORRUPT',
  'KV_OVERLOADED',
  'KV_READ_TIMEOUT',
  'KV_EPOCH_CHANGED',
] as const;

interface FailedReplicas {
  /** Such as `scan`. */
  readonly what: string;
  readonly router: Pick<ReplicaRouter, 'nameOf' | 'livenessOf'>;
  readonly failed: ReadonlyMap<NodeId, KvError>;
}

/** Builds the error for a group whose replicas are alive, but have failed. */
export function tooFewReplies(
  { what, router, failed }: FailedReplicas,
  plan: ReplicaPlan,
  group: QuorumGroup,
): KvError {
  const nodes = group.members.map((member) => plan.replicas[member]!.nodeId);
  const errors = nodes.flatMap((nodeId) => failed.get(nodeId) ?? []);
  const passing = errors.filter((error) => !isLasting(error));
  const isOver = nodes.length - (errors.length - passing.length) < group.needed;
  const code = isOver
    ? undefined
    : DISTINCT_CAUSES.find(
        (one) => passing.length > 0 && passing.every((error) => error.code === one),
      );
  const message = `the ${what} needs ${describeNeed(group)} (${describeFailures(router, nodes, failed)})`;
  return (
    (isOver ? endOf(errors) : undefined) ??
    new KvError(code ?? 'KV_UNAVAILABLE', message, { hints: ['kv status'] })
  );
}

/** Lists each node with its error or its liveness: `n1: up; n2: no reply in time`. */
export function describeFailures(
  router: FailedReplicas['router'],
  nodes: readonly NodeId[],
  failed: FailedReplicas['failed'],
): string {
  const stateOf = (nodeId: NodeId): string =>
    failed.get(nodeId)?.message ?? router.livenessOf(nodeId).state;
  return nodes.map((nodeId) => `${router.nameOf(nodeId)}: ${stateOf(nodeId)}`).join('; ');
}

/**
 * Describes a group as `2 of 3 replicas`, or `2 of 3 new owners` for a moving range. Appends
 * the group's data centre, if any.
 */
export function describeNeed({ dc, needed, members, of }: QuorumGroup): string {
  const where = dc === undefined ? '' : ` in data centre ${dc}`;
  const noun = of === undefined ? 'replica' : OWNERS[of];
  return `${needed} of ${countOf(members.length, noun)}${where}`;
}

const OWNERS: Readonly<Record<OwnerSet, string>> = {
  old: 'old owner',
  next: 'new owner',
};

/** Lists each replica with its outcome: `n1 ok 1.2ms, n2 no answer in 2.0s`. */
export function describeReports(reports: readonly ReplicaReport[]): string {
  return reports
    .map(({ node, state, detail }) => `${node} ${state}${detail === undefined ? '' : ` ${detail}`}`)
    .join(', ');
}

function aliveIn({ members }: QuorumGroup, liveness: readonly ReplicaLiveness[]): number {
  return members.filter((member) => isAlive(liveness[member]!)).length;
}

function areAlive(count: number): string {
  return count === 1 ? '1 is alive' : `${count} are alive`;
}

function describeLiveness(liveness: ReplicaLiveness): string {
  if (isAlive(liveness)) return `${liveness.name} alive`;
  const { node, state, detail } = reportLiveness(liveness);
  return detail === undefined ? `${node} ${state}` : `${node} ${state} ${detail}`;
}
