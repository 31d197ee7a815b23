import type { ClusterMetadata, Namespace } from '../../core/metadata/cluster-metadata.js';
import { countIn, effectiveReplication, ringMembers } from '../../core/metadata/replication.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { forgottenBy } from '../../core/rebalance/forgotten.js';
import {
  dcsBeginningToNeedLink,
  dcsIn,
  dcsNeedingLink,
  linkReason,
  replicasNeeded,
  totalOf,
  type PlacedLevel,
} from '../../core/rebalance/link-need.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import type { PlannedChange } from '../../core/rebalance/topology-plan.js';
import type {
  DcChoice,
  DcDecisions,
  PlanCheck,
  PlanNamespaceView,
} from '../../core/rebalance/topology-views.js';
import { countOf, namesText } from '../../stdx/wording.js';

type PlacedNamespace = Namespace & PlacedLevel;

/** What a plan does to one namespace. */
export interface NamespaceEffect {
  readonly before: PlacedNamespace;
  readonly after: PlacedNamespace;
  /** The data centres that receive its data for the first time. */
  readonly newDcs: readonly string[];
  /**
   * The data centres for which the operator must decide: those that would get the data although no
   * replication change asks for it. For a derived replication, these are all added ones.
   */
  readonly undecidedDcs: readonly string[];
  /** The data centres in which its default level begins to need the link. */
  readonly linkDcs: readonly string[];
  /** The data centres that hold replicas, and whose nodes are all forgotten. */
  readonly lostDcs: readonly string[];
}

/** A plan's changes, with the states before and after the entry that starts it. */
interface StartedPlan {
  readonly before: ClusterMetadata;
  readonly begun: ClusterMetadata;
  readonly changes: readonly PlannedChange[];
}

/** Returns what a plan does to each namespace. */
export function effectsOf({ before, begun, changes }: StartedPlan): readonly NamespaceEffect[] {
  const end = stateAfter(begun, changes);
  // A dead node is already missing, so its removal is not what makes a level need the link.
  const removals = changes.filter((one) => one.kind === 'leave' && one.isDead);
  const alive = stateAfter(before, removals);
  const forgotten = forgottenBy(begun, changes);
  const living = ringMembers(before).filter(({ nodeId }) => !forgotten.has(nodeId));
  const livingDcs = new Set(living.map(({ dc }) => dc));
  const dcs = dcsOf(before);
  const added = dcsOf(end).filter((dc) => !dcs.includes(dc));
  return userNamespaces(end.namespaces).map((namespace) => {
    const { id } = namespace;
    const was = before.namespaces.find((one) => one.id === id) ?? namespace;
    const now = placedOf(before, was);
    const after = placedOf(end, namespace);
    const newDcs = dcsIn(after.copies).filter((dc) => countIn(now.copies, dc) === 0);
    const isRequested = changes.some((one) => one.kind === 'replication' && one.namespace === id);
    const linkDcs = dcsBeginningToNeedLink(now, after);
    const besidesDead = dcsBeginningToNeedLink(placedOf(alive, was), after);
    return {
      before: now,
      after,
      newDcs,
      undecidedDcs: isRequested ? [] : namespace.isDerived === true ? added : newDcs,
      linkDcs: linkDcs.filter((dc) => besidesDead.includes(dc)),
      lostDcs: dcsIn(now.copies).filter((dc) => !livingDcs.has(dc)),
    };
  });
}

/** Returns the data centres that have nodes on the ring. */
export function dcsOf(state: ClusterMetadata): readonly string[] {
  return dcsIn(effectiveReplication(state, { replication: undefined }));
}

/** Adds the replica counts of the data centres that have any. */
export function placedOf(state: ClusterMetadata, namespace: Namespace): PlacedNamespace {
  const copies = Object.entries(effectiveReplication(state, namespace));
  return { ...namespace, copies: Object.fromEntries(copies.filter(([, count]) => count > 0)) };
}

/** Returns a namespace's row in a plan. */
export function effectView(effect: NamespaceEffect): PlanNamespaceView {
  const { before, after, newDcs } = effect;
  return {
    name: before.name,
    replicas: before.copies,
    replicasAfter: after.copies,
    level: before.defaultLevel,
    levelAfter: after.defaultLevel,
    home: before.home,
    homeAfter: after.home,
    newDcs,
    needsLinkIn: dcsNeedingLink(after),
    mayLose: lossOf(effect),
  };
}

/**
 * Returns what a namespace may lose with the forgotten data centres. A client may write at any
 * level, so only a serial namespace can be sure to lose nothing.
 */
function lossOf({ before, lostDcs }: NamespaceEffect): PlanNamespaceView['mayLose'] {
  const { mode, home, copies } = before;
  const lost = lostDcs.reduce((sum, dc) => sum + countIn(copies, dc), 0);
  if (lost === 0) return undefined;
  if (lost === totalOf(copies)) return 'everything';
  if (mode !== 'serial') return 'recent-writes';
  const decidedAlone =
    home === undefined ? lost >= replicasNeeded('serial', totalOf(copies)) : lostDcs.includes(home);
  return decidedAlone ? 'recent-writes' : undefined;
}

/** Returns the operator's choice for a namespace, should it need one. */
export function choiceFor(decisions: DcDecisions | undefined, name: string): DcChoice | undefined {
  if (decisions?.keep?.includes(name) === true) return 'keep';
  if (decisions?.copy?.includes(name) === true) return 'copy';
  return decisions?.copyLocal?.includes(name) === true ? 'copy-local' : decisions?.others;
}

/**
 * Checks that the operator has decided wherever data goes to a new data centre, or a default level
 * begins to need the link. A cluster without data only gets warnings.
 */
export function decisionChecks(
  effects: readonly NamespaceEffect[],
  { opened }: Pick<ClusterMetadata, 'opened'>,
  decisions: DcDecisions | undefined,
): readonly PlanCheck[] {
  const isCopied = ({ before }: NamespaceEffect): boolean =>
    (choiceFor(decisions, before.name) ?? 'keep') !== 'keep';
  const open = (message: string): PlanCheck =>
    opened ? { needsDecision: true, code: 'KV_UNDECIDED', ...obstacle(message) } : warning(message);
  const undecided = effects.filter((one) => one.undecidedDcs.length > 0 && !isCopied(one));
  const isUndecided = (one: NamespaceEffect): boolean =>
    one.newDcs.length > 0 && undecided.includes(one);
  const targetOf = ({ undecidedDcs }: NamespaceEffect): string => undecidedDcs.join(' and ');
  const isAccepted = (one: NamespaceEffect): boolean =>
    isCopied(one) || decisions?.acceptsLink === true;
  const linkOf = ({ after, linkDcs: [dc] }: NamespaceEffect): string | undefined =>
    dc && linkReason(after, dc);
  const unaccepted = effects.filter((one) => !isAccepted(one));
  return [
    ...groupByText(undecided.filter(isUndecided), targetOf).map(([dcs, names]) =>
      open(`${names} would be copied to ${dcs}: decide with --keep, --copy or --copy-local`),
    ),
    ...groupByText(
      undecided.filter((one) => !isUndecided(one)),
      targetOf,
    ).map(([dcs, names]) =>
      open(`${names} would not be copied to ${dcs}: decide with --keep, --copy or --copy-local`),
    ),
    ...groupByText(unaccepted.filter(isUndecided), linkOf).map(([why, names]) =>
      open(`${names} would depend on the link between data centres: ${why}`),
    ),
    ...groupByText(
      unaccepted.filter((one) => !isUndecided(one)),
      linkOf,
    ).map(([why, names]) =>
      open(
        `${names} would depend on the link between data centres: ${why}; use a local default level, or pass --accept-link`,
      ),
    ),
    ...groupByText(effects.filter(isAccepted), linkOf).map(([why, names]) =>
      warning(`${names} will depend on the link between data centres: ${why}`),
    ),
  ];
}

/**
 * Warns of namespaces that will be stored in only one of several data centres. It applies only to a
 * plan that changes the data centres of the cluster or of a namespace.
 */
export function oneDcChecks(
  effects: readonly NamespaceEffect[],
  { before, begun, changes }: StartedPlan,
): readonly PlanCheck[] {
  const dcs = dcsOf(stateAfter(begun, changes));
  const isAboutDcs =
    dcs.length !== dcsOf(before).length ||
    effects.some((one) => dcsIn(one.before.copies).join() !== dcsIn(one.after.copies).join());
  if (dcs.length < 2 || !isAboutDcs) return [];
  const onlyDc = ({ after }: NamespaceEffect): string | undefined =>
    dcsIn(after.copies).length === 1 ? dcsIn(after.copies)[0] : undefined;
  return groupByText(effects, onlyDc).map(([dc, names]) => ({
    ...warning(
      `${names} will stay only in ${dc}, and would be lost with it: to copy a namespace, name it with --copy or --copy-local when you add a data centre`,
    ),
    code: 'KV_ONE_DATA_CENTRE',
  }));
}

/** Warns of default levels that cannot be met during the plan or after it. */
export function levelChecks(effects: readonly NamespaceEffect[]): readonly PlanCheck[] {
  const problemOf = ({ before, after, newDcs }: NamespaceEffect): string | undefined => {
    const { defaultLevel: level, copies } = after;
    const total = totalOf(copies);
    const needed = replicasNeeded(level, total);
    if (needed > total && needed <= totalOf(before.copies))
      return `${level} cannot be met by ${countOf(total, 'replica')}`;
    const isLocal = level === 'local-one' || level === 'local-quorum';
    const movesWhole = newDcs.length === dcsIn(copies).length;
    return isLocal && movesWhole ? `${level} fails while all replicas move` : undefined;
  };
  return groupByText(effects, problemOf).map(([problem, names]) =>
    warning(`${problem}: change the default level of ${names}`),
  );
}

/** Marks a check that passes only because the operator asked for the loss. It shows as a warning. */
export const IRREVERSIBLE = { code: 'KV_IRREVERSIBLE' };

/** Builds a check that never blocks a plan. */
export function warning(message: string): PlanCheck {
  return { name: 'nodes', passed: false, message };
}

/** Builds a check that blocks a plan under strict checks, because its data would be less safe. */
export function obstacle(message: string): PlanCheck {
  return { name: 'copies', passed: false, message };
}

/** Returns each text with the names of the namespaces that it applies to. */
function groupByText(
  effects: readonly NamespaceEffect[],
  textOf: (effect: NamespaceEffect) => string | undefined,
): readonly (readonly [string, string])[] {
  const groups = new Map<string, string[]>();
  for (const effect of effects) {
    const text = textOf(effect);
    if (text !== undefined) groups.set(text, [...(groups.get(text) ?? []), effect.before.name]);
  }
  return [...groups].map(([text, names]) => [
    text,
    `namespace${names.length === 1 ? '' : 's'} ${namesText(names, { separator: ', ' })}`,
  ]);
}
