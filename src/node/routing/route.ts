import { KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { notJoined } from '../joined-view.js';
import { findUnavailable, unavailable } from './explain.js';
import { levelHints } from './level-advice.js';
import type { OperationContext } from './operation-context.js';
import type { ReplicaPlanCache, PlannedRequest, PlanQuery } from './replica-plan-cache.js';

/** The operation to route. */
export interface RouteQuery extends PlanQuery {
  /** The namespace name given by the client. */
  readonly namespace: string;
}

/** An operation's replicas at the latest epoch, with enough of them alive for its level. */
export interface Route extends PlannedRequest {
  readonly planCache: ReplicaPlanCache;
  readonly namespace: Namespace;
  /** Indexed by plan position. */
  readonly alive: readonly boolean[];
}

/** Returns the route for an operation, or the error that rejects it before anything is sent. */
export function findRoute(context: OperationContext, query: RouteQuery): Route | KvError {
  const planCache = context.plans();
  if (planCache === undefined) return notJoined();
  const namespace = planCache.namespace(query.namespace);
  if (namespace instanceof KvError) return namespace;
  const planned = planCache.request(namespace, query);
  if (planned instanceof KvError) return planned;
  const { plan, requirement, writeBack, preferred } = planned;
  const alive = context.router.aliveOf(plan);
  if (requirement.level === 'any' && query.operation === 'read') return anyRead();
  // Level `any` needs no live replica, because it can fall back to hints.
  const short = requirement.level === 'any' ? undefined : findUnavailable(requirement, alive);
  const route = { planCache, namespace, plan, requirement, writeBack, preferred, alive };
  if (short === undefined) return route;
  const { code, message, brief, replicas, hints } = unavailable(
    query.operation,
    short,
    context.router.replicaLiveness(plan),
  );
  const levels = levelHints(route, query.operation, alive);
  return new KvError(code, message, { brief, replicas, hints: [...levels, ...hints] });
}

/** Builds the refusal of a read at level `any`. */
export function anyRead(): KvError {
  return new KvError(
    'KV_LEVEL_NOT_HERE',
    'level any is only for writes, because hints cannot serve reads; use level one',
  );
}

/** Returns the epoch to replan under if the placement has changed since the route was planned. */
export function newerPlacement(context: OperationContext, route: Route): number | undefined {
  const current = context.metadata.current()?.metadata;
  const moved = current !== undefined && current.placementEpoch > route.plan.epoch;
  return moved ? current.epoch : undefined;
}
