import { parseLevel } from '../../core/consistency-level.js';
import { KvError } from '../../core/errors.js';
import type { Member, Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { unknownNamespace } from '../../core/metadata/namespaces.js';
import { copiesByCentre } from '../../core/metadata/replication.js';
import { forgottenMembers } from '../../core/rebalance/forgotten.js';
import { isMovingToken, type Owners } from '../../core/rebalance/owners.js';
import { memoize } from '../../stdx/memoize.js';
import { countOf } from '../../stdx/wording.js';
import type { OperationKind } from './explain.js';
import { makeReplicaPlan, type PlannedMove, type ReplicaPlan } from './replica-plan.js';
import {
  countingTwice,
  requirementOf,
  type Requirement,
  type RequirementUse,
} from './requirement.js';

/**
 * A replica plan with the requirement of one level. Shared by all requests of the same kind for
 * keys with the same replicas.
 */
export interface PlannedRequest {
  readonly plan: ReplicaPlan;
  readonly requirement: Requirement;
  /** The requirement for a read's write-back. Equal to `requirement` unless the key is moving. */
  readonly writeBack: Requirement;
  /** Replicas that count as both old and new owners; undefined if only one set counts. */
  readonly preferred: readonly number[] | undefined;
}

/** The operation to plan. An empty level means the namespace's default. */
export interface PlanQuery {
  readonly operation: OperationKind;
  readonly token: number;
  readonly level: string;
}

/** The plan for one set of owners, and the requests that have been planned with it. */
interface PlanEntry {
  readonly plan: ReplicaPlan;
  /** Keyed by level. Reads and writes share one map unless the key is moving. */
  readonly reads: Map<string, PlannedRequest>;
  readonly writes: Map<string, PlannedRequest>;
}

/**
 * Caches the replica plans of one epoch, so that a request finds its plan and requirement in two
 * lookups.
 */
export class ReplicaPlanCache {
  readonly view: ClusterView;
  /** The coordinator's data centre. */
  readonly localDc: string;
  readonly #members: ReadonlyMap<NodeId, Member>;
  readonly #namespaces: ReadonlyMap<string, Namespace>;
  readonly #forgotten: ReadonlySet<NodeId>;
  // Keyed by identity: a view returns the same object for the same owners.
  readonly #entries = new Map<number, WeakMap<Owners, PlanEntry>>();

  constructor(view: ClusterView, ownId: NodeId) {
    this.view = view;
    const { members, namespaces } = view.metadata;
    this.#forgotten = forgottenMembers(view.metadata);
    this.#members = new Map(members.map((member) => [member.nodeId, member]));
    this.#namespaces = new Map(namespaces.map((namespace) => [namespace.name, namespace]));
    this.localDc = this.#members.get(ownId)?.dc ?? '';
  }

  /** Looks up a namespace by name, or returns the error for the client. */
  namespace(name: string): Namespace | KvError {
    const found = this.#namespaces.get(name);
    if (found !== undefined) return found;
    return unknownNamespace([...this.#namespaces.keys()], name);
  }

  /** Returns the replica plan for a token. */
  planFor(namespace: Namespace, token: number): ReplicaPlan {
    return this.#entryOf(namespace, token).plan;
  }

  /** Returns the replica plan for a token and the number of replies required. */
  request(namespace: Namespace, { operation, token, level }: PlanQuery): PlannedRequest | KvError {
    const entry = this.#entryOf(namespace, token);
    const known = (operation === 'read' ? entry.reads : entry.writes).get(level);
    return known ?? this.#makeRequest(namespace, entry, { operation, level });
  }

  /**
   * Returns a warning for the writer if the current ring has fewer replicas than the replication
   * factor.
   */
  shortfall(namespace: Namespace): string | undefined {
    return this.#shortfallOf(namespace) || undefined;
  }

  readonly #shortfallOf = memoize((namespace: Namespace): string => {
    const centres = copiesByCentre(this.view.metadata, namespace);
    const short = centres.find(({ kept, wanted }) => kept < wanted);
    if (short === undefined) return '';
    const [where, there] = centres.length > 1 ? [short.dc, ' there'] : ['the cluster', ''];
    return `${where} has only ${countOf(short.kept, 'node')}, so each key has ${short.kept} of ${short.wanted} replicas${there}: add nodes, or lower the namespace's replication`;
  });

  #entryOf(namespace: Namespace, token: number): PlanEntry {
    const owners = this.view.ownersOf(namespace, token);
    const entries = this.#entries.getOrInsertComputed(namespace.id, () => new WeakMap());
    const known = entries.get(owners);
    if (known !== undefined) return known;
    const reads = new Map<string, PlannedRequest>();
    const entry: PlanEntry = {
      plan: this.#makePlan(namespace, owners),
      reads,
      writes: isMovingToken(owners) ? new Map<string, PlannedRequest>() : reads,
    };
    entries.set(owners, entry);
    return entry;
  }

  #makePlan(namespace: Namespace, owners: Owners): ReplicaPlan {
    return makeReplicaPlan({
      epoch: this.view.metadata.epoch,
      namespace: namespace.id,
      replicas: owners.write.map((nodeId) => ({
        nodeId,
        dc: this.#members.get(nodeId)?.dc ?? '',
        isForgotten: (isMovingToken(owners) && this.#forgotten.has(nodeId)) || undefined,
      })),
      move: isMovingToken(owners) ? moveOf(owners) : undefined,
    });
  }

  #makeRequest(
    namespace: Namespace,
    { plan, reads, writes }: PlanEntry,
    { operation, level }: Pick<PlanQuery, 'operation' | 'level'>,
  ): PlannedRequest | KvError {
    const counted = parseLevel(level === '' ? namespace.defaultLevel : level);
    if (counted instanceof KvError) return counted;
    const requirementFor = (use: RequirementUse): Requirement | KvError =>
      requirementOf(counted, plan, { localDc: this.localDc, use });
    const requirement = requirementFor(operation);
    if (requirement instanceof KvError) return requirement;
    const writeBack =
      operation === 'write' || plan.move === undefined ? requirement : requirementFor('repair');
    if (writeBack instanceof KvError) return writeBack;
    const preferred = countingTwice(plan, requirement);
    const request: PlannedRequest = { plan, requirement, writeBack, preferred };
    (operation === 'read' ? reads : writes).set(level, request);
    return request;
  }
}

function moveOf({ old, next, write, read }: Owners): PlannedMove {
  const placesOf = (set: readonly NodeId[]): readonly number[] =>
    set.map((nodeId) => write.indexOf(nodeId));
  return { old: placesOf(old), next: placesOf(next), reads: read === next ? 'next' : 'old' };
}
