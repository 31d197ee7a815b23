import { badUsage, KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  Namespace,
  NamespaceEdit,
} from '../../core/metadata/cluster-metadata.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import {
  countIn,
  wantedReplication,
  followsCluster,
  sameCopies,
} from '../../core/metadata/replication.js';
import {
  dcsBeginningToNeedLink,
  dcsIn,
  type ReplicaCounts,
} from '../../core/rebalance/link-need.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import type { DcChoice, DcDecisions } from '../../core/rebalance/topology-views.js';
import {
  choiceFor,
  effectsOf,
  placedOf,
  type NamespaceEffect,
  dcsOf,
} from './namespace-effects.js';

/** The planned changes that an operator decides on. */
interface DecisionInputs {
  readonly state: ClusterMetadata;
  readonly after: ClusterMetadata;
  /** The data centres that the plan or the command adds. */
  readonly added: readonly string[];
  readonly replicas: number | undefined;
}

const LOCAL_LEVELS: Readonly<Record<string, string>> = {
  one: 'local-one',
  two: 'local-quorum',
  three: 'local-quorum',
  quorum: 'local-quorum',
  all: 'local-quorum',
  'each-quorum': 'local-quorum',
};

/**
 * Returns the edits that make the staged changes follow an operator's decisions.
 * @param dc the data centre that the request adds, whose nodes may have joined already
 * @throws KvError KV_NAMESPACE_UNKNOWN, KV_USAGE, KV_PLAN_REFUSED
 */
export function editsFor(
  state: ClusterMetadata,
  decisions: DcDecisions | undefined,
  dc?: string,
): readonly NamespaceEdit[] {
  if (decisions === undefined) return [];
  const named = namesOf(state, decisions);
  const changes = state.staged ?? [];
  const after = stateAfter(state, changes);
  const now = dcsOf(state);
  const added = dc === undefined ? dcsOf(after).filter((one) => !now.includes(one)) : [dc];
  const decided = { state, after, added, replicas: decisions.replicas };
  return effectsOf({ before: state, begun: state, changes }).flatMap((effect) => {
    const { name, id } = effect.before;
    const choice = choiceFor(decisions, name);
    const isOpen = effect.undecidedDcs.length + effect.linkDcs.length > 0;
    const follows = dc !== undefined && followsCluster(effect.after);
    if (choice === undefined || !(named.has(name) || isOpen || follows)) return [];
    const isThere = dc !== undefined && countIn(effect.before.copies, dc) > 0 && state.opened;
    if (choice === 'keep' && isThere && !isOpen) {
      if (named.has(name)) throw alreadyThere(name, dc);
      return [];
    }
    const edit = editOf(decided, effect, choice);
    return Object.keys(edit).length === 0 ? [] : [{ id, ...edit }];
  });
}

function namesOf(
  { namespaces }: ClusterMetadata,
  { keep = [], copy = [], copyLocal = [] }: DcDecisions,
): ReadonlySet<string> {
  const named = new Set<string>();
  for (const name of [keep, copy, copyLocal].flatMap((names) => [...new Set(names)])) {
    namespaceNamed(namespaces, name);
    if (named.has(name))
      throw badUsage(
        `namespace ${name} has two decisions: give it to only one of --keep, --copy and --copy-local`,
      );
    named.add(name);
  }
  return named;
}

function alreadyThere(name: string, dc: string): KvError {
  return new KvError(
    'KV_PLAN_REFUSED',
    `${name} already has replicas in ${dc}: to delete them, change its replication`,
    { hints: [`kv namespace show ${name}`, 'kv help namespace alter'] },
  );
}

function editOf(
  decided: DecisionInputs,
  effect: NamespaceEffect,
  choice: DcChoice,
): Omit<NamespaceEdit, 'id'> {
  const { before, after } = effect;
  const planned = wantedReplication(decided.after, after);
  const replication =
    choice === 'keep' ? keptReplication(decided, effect) : copiedReplication(decided, effect);
  const isLocal = choice === 'copy-local';
  const needsHome = isLocal && after.mode === 'serial' && dcsIn(replication).length > 1;
  const home = after.home ?? (needsHome ? homeOf(before.copies, decided.added) : undefined);
  const isDerived = choice !== 'keep' && followsCluster(after);
  const isSame =
    home === after.home &&
    sameCopies(planned, replication) &&
    (isDerived || after.isDerived !== true);
  const defaultLevel = isLocal ? LOCAL_LEVELS[after.defaultLevel] : undefined;
  return {
    ...(isSame ? {} : { replication, ...(isDerived && { isDerived }) }),
    ...(isSame || home === before.home ? {} : { home }),
    ...(defaultLevel === undefined ? {} : { defaultLevel }),
  };
}

/**
 * Returns the replication for `--keep`: the planned one without the new data centres. If the
 * default level would still begin to need the link between data centres, it returns the current
 * counts.
 */
function keptReplication(
  { state, after, added }: DecisionInputs,
  effect: NamespaceEffect,
): ReplicaCounts {
  const { before } = effect;
  const isKept = (dc: string): boolean =>
    countIn(before.copies, dc) > 0 && (state.opened || !added.includes(dc));
  const wanted = Object.entries(wantedReplication(after, effect.after));
  const replication = Object.fromEntries(wanted.filter(([dc]) => isKept(dc)));
  const placed = placedOf(after, { ...effect.after, replication });
  return dcsBeginningToNeedLink(before, placed).length === 0 ? replication : before.copies;
}

/**
 * Returns the replication for `--copy`. An added data centre gets the count that the operator gave,
 * or else the one that the replication names. Failing both, it gets the cluster's default if the
 * namespace follows the cluster, and otherwise the largest count of any data centre.
 */
function copiedReplication(
  { after, added, replicas }: DecisionInputs,
  effect: NamespaceEffect,
): ReplicaCounts {
  const wanted = wantedReplication(after, effect.after);
  const max = followsCluster(effect.after)
    ? after.settings.defaultReplicationFactor
    : Math.max(...Object.values(wanted));
  const counts = added.map((dc) => [dc, replicas ?? (countIn(wanted, dc) || max)] as const);
  return { ...wanted, ...Object.fromEntries(counts) };
}

/** Returns the data centre with the most replicas, preferring those that are not in `avoided`. */
export function homeOf(copies: ReplicaCounts, avoided: readonly string[] = []): Namespace['home'] {
  const rankOf = (dc: string): number => (avoided.includes(dc) ? 0 : countIn(copies, dc));
  return dcsIn(copies).toSorted((a, b) => rankOf(b) - rankOf(a))[0];
}
