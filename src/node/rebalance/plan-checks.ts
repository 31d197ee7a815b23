import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { copiesByCentre, effectiveReplication } from '../../core/metadata/replication.js';
import { isCovered } from '../../core/topology/fencing.js';
import { forgottenIn } from '../../core/topology/forgotten.js';
import { stateAfter } from '../../core/topology/planned-state.js';
import type { PlannedChange } from '../../core/topology/topology-plan.js';
import type { PlanCheck } from '../../core/views/topology-views.js';
import type { ClusterView } from '../services.js';
import { diskChecks } from './disk-checks.js';
import { moves, piecesOf, type MovedPiece, type PlanKnowledge } from './plan-preview.js';

/** What is judged before a plan begins. */
export interface CheckedPlan {
  /** Of the state as it would be once the plan is prepared. */
  readonly view: ClusterView;
  readonly changes: readonly PlannedChange[];
  /** Another one that runs already. */
  readonly running: number | undefined;
}

/** Whether a plan may begin: each reason by itself, so that all of them are seen at once. */
export function checksOf(plan: CheckedPlan, knowledge: PlanKnowledge): readonly PlanCheck[] {
  const pieces = piecesOf(plan.view);
  return [
    runningCheck(plan),
    ...deadChecks(plan, knowledge),
    ...leaverChecks(plan, knowledge),
    ...maintenanceChecks(plan),
    quorumCheck(plan, pieces.filter(moves), knowledge),
    upCheck(plan, knowledge),
    copiesCheck(plan),
    ...nodesChecks(plan),
    ...diskChecks(plan.view, pieces, knowledge.reports),
    releaseCheck(plan, knowledge),
  ];
}

function runningCheck({ running }: CheckedPlan): PlanCheck {
  const passed = running === undefined;
  const message = passed ? 'no other plan runs' : `plan p-${running} is under way`;
  return { name: 'running', passed, message };
}

/** Whoever is held for dead and is not would go on serving what it does not own any more. */
function deadChecks(
  { view, changes }: CheckedPlan,
  { stateOf, reports }: PlanKnowledge,
): readonly PlanCheck[] {
  const dead = changes.flatMap((change) => {
    if (change.kind === 'leave' && change.isDead) return [change.nodeId];
    return change.kind === 'join' && change.replaces !== undefined ? [change.replaces] : [];
  });
  return dead.map((nodeId) => {
    const name = nameIn(view, nodeId);
    const seers = seersOf(nodeId, reports);
    // The node that is asked is among those that answer, unless it has just started.
    const seenBy = seers.length > 0 || stateOf(nodeId) === 'down' ? seers : ['this node'];
    const passed = seenBy.length === 0;
    const message = passed
      ? `${name} is down`
      : `${name} is alive, as ${seenBy.join(' ')} ${seenBy.length === 1 ? 'sees' : 'see'} it: let it leave, or stop it first`;
    return { name: 'dead', passed, message };
  });
}

/** Who is to hand over what it has must be there; who is not is removed, which asks whether it is dead. */
function leaverChecks(
  { view, changes }: CheckedPlan,
  { stateOf }: PlanKnowledge,
): readonly PlanCheck[] {
  return changes.flatMap((change): PlanCheck[] => {
    if (change.kind !== 'leave' || change.isDead || stateOf(change.nodeId) !== 'down') return [];
    const name = nameIn(view, change.nodeId);
    const message = `${name} is down and hands nothing over: remove it, or start it first`;
    return [{ name: 'dead', passed: false, message }];
  });
}

/** Somebody works on a node that is to go, and may mean to bring it back: that is told, and holds nothing back. */
function maintenanceChecks({ view, changes }: CheckedPlan): readonly PlanCheck[] {
  const { maintenance = [] } = view.metadata;
  const goes = changes.flatMap((change) => {
    if (change.kind === 'leave') return [change.nodeId];
    return change.kind === 'join' && change.replaces !== undefined ? [change.replaces] : [];
  });
  return goes
    .filter((nodeId) => maintenance.includes(nodeId))
    .map((nodeId): PlanCheck => {
      const name = nameIn(view, nodeId);
      const message = `${name} is in maintenance: somebody works on it, and may want it back`;
      return { name: 'maintenance', passed: false, message };
    });
}

/** One that has just started cannot know yet who is down. */
const KNOWS_AFTER_MS = 20_000;

/** The names of the nodes that answered, and do not hold a node for down though they had the time to see it. */
export function seersOf(nodeId: NodeId, reports: PlanKnowledge['reports']): readonly string[] {
  return [...reports.values()].flatMap(({ name, nodeId: seer, uptimeMs, sightings }) => {
    if (seer === nodeId) return [name];
    if (uptimeMs < KNOWS_AFTER_MS) return [];
    const sighting = sightings.find((one) => one.nodeId === nodeId);
    return sighting !== undefined && sighting.liveness !== 'down' ? [name] : [];
  });
}

/** Of every piece that moves so many owners must be there that nothing acknowledged is missed. */
function quorumCheck(
  { view, changes }: CheckedPlan,
  pieces: readonly MovedPiece[],
  { stateOf }: PlanKnowledge,
): PlanCheck {
  const dcs = new Map(view.metadata.members.map(({ nodeId, dc }) => [nodeId, dc]));
  const forgotten = forgottenIn(changes);
  const facts = {
    isForgotten: (nodeId: NodeId): boolean => forgotten.has(nodeId),
    dcOf: (nodeId: NodeId): string => dcs.get(nodeId) ?? '',
    does: (nodeId: NodeId): boolean => stateOf(nodeId) === 'up',
  };
  const lacking = (given: typeof facts): number =>
    pieces.filter(({ old, next }) => !isCovered({ old, next, write: old, read: old }, given))
      .length;
  const short = lacking(facts);
  if (short > 0) {
    const dead = view.metadata.members.filter(
      ({ nodeId, state }) =>
        state !== 'removed' && stateOf(nodeId) === 'down' && !forgotten.has(nodeId),
    );
    const [first] = dead;
    const names = dead.map(({ name }) => name).join(' ');
    const way =
      first === undefined
        ? ''
        : `: start ${names}, or remove them with --forget --stage if they are lost for good`;
    const message = `${short} of ${pieces.length} ranges that move lack owners that are up${way}`;
    return { name: 'quorum', passed: false, message };
  }
  const given = forgotten.size === 0 ? 0 : lacking({ ...facts, isForgotten: () => false });
  const message =
    given === 0
      ? `every range that moves has its owners to move from`
      : `${given} of ${pieces.length} ranges that move have too few owners left: what only those had that are forgotten is lost`;
  return { name: 'quorum', passed: true, message };
}

function upCheck({ view, changes }: CheckedPlan, { stateOf, reports }: PlanKnowledge): PlanCheck {
  const excused = new Set(
    changes.flatMap((change) => {
      if (change.kind === 'leave' && change.isDead) return [change.nodeId];
      return change.kind === 'join' && change.replaces !== undefined ? [change.replaces] : [];
    }),
  );
  const away = view.metadata.members.filter(
    ({ nodeId, state }) => state !== 'removed' && !excused.has(nodeId) && stateOf(nodeId) !== 'up',
  );
  const silent = view.metadata.members.filter(
    (member) =>
      member.state !== 'removed' &&
      !excused.has(member.nodeId) &&
      !away.includes(member) &&
      !reports.has(member.nodeId),
  );
  const passed = away.length + silent.length === 0;
  const [down, mute] = [away, silent].map((some) => some.map(({ name }) => name).join(' '));
  const reasons = [
    ...(away.length === 0 ? [] : [`${down} ${away.length === 1 ? 'is' : 'are'} not up`]),
    ...(silent.length === 0 ? [] : [`${mute} ${silent.length === 1 ? 'does' : 'do'} not answer`]),
  ];
  const all = excused.size === 0 ? 'all nodes are up' : 'all other nodes are up';
  return { name: 'up', passed, message: passed ? all : reasons.join('; ') };
}

/** A namespace must not end with fewer copies than it has in any data centre, for want of nodes. */
function copiesCheck({ view, changes }: CheckedPlan): PlanCheck {
  const after = stateAfter(view.metadata, changes);
  const asked = new Set(
    changes.flatMap((change) => (change.kind === 'replication' ? [change.namespace] : [])),
  );
  const fewer = view.metadata.namespaces.flatMap((namespace) => {
    const planned = after.namespaces.find(({ id }) => id === namespace.id) ?? namespace;
    const left = effectiveReplication(after, planned);
    const centres = Object.entries(effectiveReplication(view.metadata, namespace));
    const isAsked = asked.has(namespace.id);
    // More copies in one data centre are no help to the readers of another.
    return centres.flatMap(([dc, now]) => {
      const next = left[dc] ?? 0;
      if (next >= now) return [];
      const copies = `${next} ${next === 1 ? 'copy' : 'copies'}${centres.length > 1 ? ` in ${dc}` : ''}`;
      const text = `${namespace.name} ${isAsked ? 'will' : 'would'} have ${copies}, not ${now}`;
      return [{ isAsked, text }];
    });
  });
  const unasked = fewer.filter(({ isAsked }) => !isAsked);
  const passed = unasked.length === 0;
  const told = (passed ? fewer : unasked).map(({ text }) => text).join('; ');
  if (!passed) return { name: 'copies', passed, message: told };
  return {
    name: 'copies',
    passed,
    message: told === '' ? 'no namespace loses a copy' : `${told}, as is asked`,
  };
}

/** More copies than there are nodes for may be asked for: they are made when there are. */
function nodesChecks({ view, changes }: CheckedPlan): readonly PlanCheck[] {
  const after = stateAfter(view.metadata, changes);
  const asked = changes.flatMap((change) => {
    return change.kind === 'replication' ? [change.namespace] : [];
  });
  return after.namespaces
    .filter(({ id }) => asked.includes(id))
    .flatMap((namespace) =>
      copiesByCentre(after, namespace).flatMap(({ dc, wanted, kept }): PlanCheck[] => {
        if (kept >= wanted) return [];
        const message = `${namespace.name} will have ${kept} of ${wanted} copies in ${dc} until there are more nodes`;
        return [{ name: 'nodes', passed: false, message }];
      }),
    );
}

function releaseCheck({ view }: CheckedPlan, { reports }: PlanKnowledge): PlanCheck {
  const releases = new Set([...reports.values()].map(({ release }) => release));
  const passed = releases.size <= 1;
  const message = passed
    ? 'all nodes run the same release'
    : `${view.metadata.clusterName} runs releases ${[...releases].sort().join(' and ')}`;
  return { name: 'release', passed, message };
}

function nameIn(view: ClusterView, nodeId: NodeId): string {
  return view.metadata.members.find((member) => member.nodeId === nodeId)?.name ?? nodeId;
}
