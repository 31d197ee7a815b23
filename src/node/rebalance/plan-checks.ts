import { coverageProblem } from '../../core/backup/coverage.js';
import { leaversWithHistory } from '../../core/backup/plan-backups.js';
import type { ClusterMetadata, Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { copiesByCentre, countIn, effectiveReplication } from '../../core/metadata/replication.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { forgottenBy, forgottenIn } from '../../core/rebalance/forgotten.js';
import { adaptChanges } from '../../core/rebalance/later-changes.js';
import { departingIn } from '../../core/rebalance/plan-entries.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import { isUrgent, type PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { PlanCheck } from '../../core/rebalance/topology-views.js';
import { livenessIn } from '../../core/views/node-views.js';
import type { Steps } from '../../stdx/steps.js';
import { namesText } from '../../stdx/wording.js';
import { diskChecks } from './disk-checks.js';
import { IRREVERSIBLE, warning } from './namespace-effects.js';
import { movesOf, type CheckedPlan, type Move, type PlanInputs } from './plan-preview.js';
import { replaceAdviceIn } from './planned-views.js';
import { quorumCheck } from './quorum-check.js';
import { spreadChecks } from './spread-checks.js';
import { upCheck } from './up-check.js';

/**
 * Runs every check on a plan and returns all results, so the operator sees all problems together.
 */
export function* checksOf(plan: CheckedPlan, inputs: PlanInputs): Steps<readonly PlanCheck[]> {
  const moves = yield* movesOf(plan.view);
  return [
    runningCheck(plan),
    ...deadChecks(plan, inputs),
    ...leaverChecks(plan, inputs),
    ...maintenanceChecks(plan),
    ...keptDeadChecks(plan, inputs),
    ...backupChecks(plan),
    ...historyChecks(plan),
    yield* quorumCheck(plan, moves, inputs),
    yield* upCheck(plan, inputs),
    copiesCheck(plan),
    ...resumeChecks(plan),
    ...(yield* spreadChecks(plan, moves)),
    ...(yield* removalAdvice(plan.view, moves)),
    ...nodesChecks(plan),
    ...(yield* diskChecks(plan.view, moves, inputs.reports)),
    releaseCheck(plan, inputs),
  ];
}

function runningCheck({ running, view, changes, removedDc }: CheckedPlan): PlanCheck {
  const { plan } = view.metadata;
  if (running !== undefined && removedDc !== undefined) {
    const message =
      plan?.id === running
        ? `plan p-${running} continues without ${removedDc}, and cannot be cancelled once data moves`
        : `cancels plan p-${running}, which adds nodes to ${removedDc}`;
    return { name: 'running', passed: true, message, ...IRREVERSIBLE };
  }
  if (running !== undefined && plan?.origin !== undefined) {
    const message =
      plan.interrupted?.id === running
        ? `interrupts plan p-${running}, which resumes afterwards and keeps the data that it has moved`
        : `extends plan p-${running}, which keeps the data that it has moved`;
    return { name: 'running', passed: true, message };
  }
  const passed = running === undefined;
  const isFinal = forgottenBy(view.metadata, changes).size > 0;
  if (passed && isFinal) {
    const message = 'this plan forgets nodes, so it cannot be cancelled once data moves';
    return { name: 'running', passed, message, ...IRREVERSIBLE };
  }
  const message = passed ? 'no other plan is running' : `plan p-${running} is running`;
  return { name: 'running', passed, message };
}

/**
 * Checks that nodes declared dead are down. A live one would keep serving ranges that it no longer
 * owns.
 */
function deadChecks(
  { view, changes, removedDc, running }: CheckedPlan,
  inputs: PlanInputs,
): readonly PlanCheck[] {
  // No node can be decommissioned while a plan runs.
  const remedy = running === undefined ? undefined : 'stop it first';
  const isIn = (nodeId: NodeId): boolean => memberOf(view.metadata, nodeId)?.dc === removedDc;
  const dead = changes.flatMap((change) => {
    // An abandoned data centre has one check for all its nodes.
    if (change.kind === 'leave' && change.isForgotten === true && isIn(change.nodeId)) return [];
    if (change.kind === 'leave' && change.isDead) return [change.nodeId];
    return change.kind === 'join' && change.replaces !== undefined ? [change.replaces] : [];
  });
  return dead.map((nodeId) => deadCheck({ nodeId, name: nameIn(view, nodeId) }, inputs, remedy));
}

/** Checks that no node considers this one alive. */
export function deadCheck(
  { nodeId, name }: Pick<Member, 'nodeId' | 'name'>,
  { stateOf, reports }: PlanInputs,
  remedy = 'decommission it, or stop it first',
): PlanCheck {
  const observers = nodesThatSee(nodeId, reports);
  // `observers` omits this node if it has just started, so check the local view too.
  const seenBy = observers.length > 0 || stateOf(nodeId) === 'down' ? observers : ['this node'];
  const passed = seenBy.length === 0;
  const message = passed
    ? `${name} is down`
    : `${name} is alive according to ${namesText(seenBy)}: ${remedy}`;
  return { name: 'dead', passed, message };
}

/**
 * Checks that leaving nodes are available to hand over their data. A down node must be removed
 * instead, which verifies that it is dead.
 */
function leaverChecks(
  { view, changes, removedDc }: CheckedPlan,
  { stateOf }: PlanInputs,
): readonly PlanCheck[] {
  const down = changes.flatMap((change) =>
    change.kind === 'leave' && !change.isDead && stateOf(change.nodeId) === 'down'
      ? [nameIn(view, change.nodeId)]
      : [],
  );
  const messages =
    removedDc === undefined || down.length === 0
      ? down.map(
          (name) => `${name} is down and cannot hand over data: remove it, or start it first`,
        )
      : [
          `${removedDc} cannot hand over its data without ${namesText(down)}: start each node or stage its removal, or abandon ${removedDc} if it is lost`,
        ];
  return messages.map((message) => ({ name: 'dead', passed: false, message }));
}

/**
 * Warns if a departing node is in maintenance, because an operator may intend to bring it back.
 * Does not block the plan.
 */
function maintenanceChecks({ view, changes }: CheckedPlan): readonly PlanCheck[] {
  const { maintenance = [] } = view.metadata;
  return [...departingIn(changes)]
    .filter((nodeId) => maintenance.includes(nodeId))
    .map((nodeId): PlanCheck => {
      const name = nameIn(view, nodeId);
      const message = `${name} is in maintenance: an operator may intend to bring it back`;
      return { name: 'maintenance', passed: false, message };
    });
}

/** Says that the plan waits for a backup, and warns if backups are failing. */
function backupChecks({ view: { metadata }, changes }: CheckedPlan): readonly PlanCheck[] {
  const names = namesText(leaversWithHistory(metadata, changes).map(({ name }) => name));
  if (names === '') return [];
  const message = `a backup saves the history of ${names} before the plan ends`;
  const problem = metadata.backup?.failure?.problem;
  if (problem === undefined) return [{ name: 'nodes', passed: true, message }];
  return [warning(`${message}, so it will wait until backups work again: ${problem}`)];
}

/** Warns if only dead nodes have the history of some quorum writes since the last backup. */
function historyChecks({ view, changes }: CheckedPlan): readonly PlanCheck[] {
  const { backup, namespaces } = view.metadata;
  if (backup?.schedule.historyMs === undefined) return [];
  const { namespaces: named } = backup.schedule.order;
  const saved = namespaces.filter(({ name }) => named.length === 0 || named.includes(name));
  const deadIds = [...departingIn(changes.filter(isUrgent))];
  const dead = deadIds.map((nodeId) => ({ nodeId, name: '', reason: '' }));
  if (coverageProblem(view, saved, dead) === undefined) return [];
  const names = namesText(deadIds.map((nodeId) => nameIn(view, nodeId)));
  return [
    warning(
      `without the log of ${names}, the history will have a gap from the last backup until this plan has ended`,
    ),
  ];
}

/** Warns of a join beside owners that are down, because the operator may mean to replace them. */
function keptDeadChecks(
  { view: { metadata }, changes }: CheckedPlan,
  { stateOf }: PlanInputs,
): readonly PlanCheck[] {
  const { plan: _, ...rest } = metadata;
  const advice = replaceAdviceIn({ ...rest, staged: changes }, stateOf);
  if (advice === undefined || forgottenIn(changes).size > 0) return [];
  const text = `a join leaves ranges on nodes that are down (${namesText(advice.dead)})`;
  return [warning(`${text}: for a replacement, see \`${advice.command}\``)];
}

/** Uptime after which a node's liveness view is trusted. */
const TRUSTED_AFTER_MS = 20_000;

/**
 * Returns the names of the reporting nodes that do not see a node as down, ignoring peers that have
 * just started.
 */
export function nodesThatSee(nodeId: NodeId, reports: PlanInputs['reports']): readonly string[] {
  return [...reports.values()].flatMap((report) => {
    const { name, nodeId: reporter, uptimeMs } = report;
    if (reporter === nodeId) return [name];
    if (uptimeMs < TRUSTED_AFTER_MS) return [];
    return livenessIn(report, nodeId) === 'down' ? [] : [name];
  });
}

/** Checks that no namespace loses replicas in any data centre because too few nodes remain. */
function copiesCheck({ view: { metadata }, changes, removedDc }: CheckedPlan): PlanCheck {
  const members = metadata.members.filter(({ dc }) => dc !== removedDc);
  return copiesAfter({ ...metadata, members }, changes, removedDc);
}

/** Warns if the interrupted plan will lose replicas once the dead nodes are gone. */
function resumeChecks({ view: { metadata }, changes }: CheckedPlan): readonly PlanCheck[] {
  const interrupted = metadata.plan?.interrupted;
  if (interrupted === undefined) return [];
  const after = stateAfter(metadata, changes);
  const { passed, message } = copiesAfter(after, adaptChanges(after, interrupted.changes));
  if (passed) return [];
  const advice = `after p-${interrupted.id} resumes, ${message}: cancel it to keep them`;
  return [{ name: 'nodes', passed, message: advice }];
}

function copiesAfter(
  state: ClusterMetadata,
  changes: readonly PlannedChange[],
  removedDc?: string,
): PlanCheck {
  const after = stateAfter(state, changes);
  const changed = new Set(
    changes.flatMap((change) => (change.kind === 'replication' ? [change.namespace] : [])),
  );
  const fewer = userNamespaces(state.namespaces).flatMap((namespace) => {
    const planned = after.namespaces.find(({ id }) => id === namespace.id) ?? namespace;
    const left = effectiveReplication(after, planned);
    const centres = Object.entries(effectiveReplication(state, namespace));
    const isChanged = changed.has(namespace.id);
    // Extra replicas in one data centre do not help readers in another.
    return centres.flatMap(([dc, now]) => {
      const next = countIn(left, dc);
      if (next >= now) return [];
      const copies = `${next} ${next === 1 ? 'replica' : 'replicas'}${centres.length > 1 ? ` in ${dc}` : ''}`;
      const text = `namespace ${namespace.name} ${isChanged ? 'will' : 'would'} have ${copies}, not ${now}`;
      return [{ isChanged, text }];
    });
  });
  const unchanged = fewer.filter(({ isChanged }) => !isChanged);
  const passed = unchanged.length === 0;
  const texts = (passed ? fewer : unchanged).map(({ text }) => text).join('; ');
  if (!passed) return { name: 'copies', passed, message: texts };
  if (texts !== '') return { name: 'copies', passed, message: `${texts}, as requested` };
  const outside = removedDc === undefined ? '' : ` outside ${removedDc}`;
  return { name: 'copies', passed, message: `no namespace loses a replica${outside}` };
}

/**
 * Warns if a replication factor exceeds the node count. The missing replicas are created when more
 * nodes join.
 */
function nodesChecks({ view, changes }: CheckedPlan): readonly PlanCheck[] {
  const after = stateAfter(view.metadata, changes);
  const changed = changes.flatMap((change) => {
    return change.kind === 'replication' ? [change.namespace] : [];
  });
  return after.namespaces
    .filter(({ id }) => changed.includes(id))
    .flatMap((namespace) =>
      copiesByCentre(after, namespace).flatMap(({ dc, wanted, kept }): PlanCheck[] => {
        if (kept >= wanted) return [];
        const message = `namespace ${namespace.name} will have ${kept} of ${wanted} replicas in ${dc} until more nodes join`;
        return [{ name: 'nodes', passed: false, message }];
      }),
    );
}

function releaseCheck({ view }: CheckedPlan, { reports }: PlanInputs): PlanCheck {
  const releases = new Set([...reports.values()].map(({ release }) => release));
  const passed = releases.size <= 1;
  const message = passed
    ? 'all nodes run the same release'
    : `cluster ${view.metadata.clusterName} runs releases ${[...releases].sort().join(' and ')}: finish the upgrade first`;
  return { name: 'release', passed, message };
}

function nameIn(view: ClusterView, nodeId: NodeId): string {
  return view.metadata.members.find((member) => member.nodeId === nodeId)?.name ?? nodeId;
}

/** Removal is advised if it is at least this many times faster. */
const MIN_SPEED_UP = 2;

/**
 * Advises removing dead nodes instead of replacing them, if that restores their replicas sooner.
 * Nodes receive in parallel, so a plan takes as long as its largest gain.
 */
function* removalAdvice(view: ClusterView, moves: readonly Move[]): Steps<readonly PlanCheck[]> {
  const { metadata } = view;
  const { plan, namespaces } = metadata;
  const dead = plan?.changes.flatMap((one) => (one.kind === 'join' ? (one.replaces ?? []) : []));
  if (plan === undefined || dead === undefined || dead.length === 0) return [];
  const changes = plan.changes.map((one): PlannedChange =>
    one.kind === 'join' && one.replaces !== undefined
      ? { kind: 'leave', nodeId: one.replaces, isDead: true }
      : one,
  );
  const after = stateAfter(metadata, changes);
  const keepsReplicas = namespaces.every((namespace) => {
    const left = effectiveReplication(after, namespace);
    const now = Object.entries(effectiveReplication(metadata, namespace));
    return now.every(([dc, count]) => countIn(left, dc) >= count);
  });
  if (!keepsReplicas) return [];
  const removal = gainsOf(
    yield* movesOf(clusterViewOf({ ...metadata, plan: { ...plan, changes } }, view)),
  );
  const times = Math.max(...gainsOf(moves)) / Math.max(...removal);
  if (removal.length === 0 || times < MIN_SPEED_UP) return [];
  const names = namesText(dead.map((nodeId) => memberOf(metadata, nodeId)?.name ?? nodeId));
  const message = `removing ${names} restores the replicas about ${Math.round(times)} times faster, because ${removal.length} nodes share the work; a new node can join afterwards`;
  return [{ name: 'nodes', passed: false, message }];
}

/** Returns the share of the ring that each gaining node receives, summed over the namespaces. */
function gainsOf(moves: readonly Move[]): readonly number[] {
  const gains = new Map<NodeId, number>();
  for (const { namespaces, gains: shares } of moves)
    for (const [nodeId, share] of shares)
      gains.set(nodeId, (gains.get(nodeId) ?? 0) + share * namespaces.length);
  return [...gains.values()];
}
