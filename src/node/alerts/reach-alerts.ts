import { LIMITS } from '../../core/limits.js';
import type {
  NodeId,
  ClusterMetadata,
  NodeDescriptor,
} from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { inPlaceStep } from '../../core/rebalance/in-place.js';
import { levelsText, type LevelsView } from '../../core/views/level-views.js';
import {
  brokenLinksText,
  causeHints,
  causeText,
  faultOf,
  isRefusal,
  remedyText,
  type BrokenLinks,
} from '../../core/views/link-failures.js';
import { centresOf, hostsOf, racksOf } from '../../core/views/locations.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatCount } from '../../stdx/figures.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { formatSize } from '../../stdx/size.js';
import type { Steps } from '../../stdx/steps.js';
import { namesText } from '../../stdx/wording.js';
import type { ReplaceAdvice } from '../../wording/replace-advice.js';
import { claimantsIn } from '../metadata/name-claims.js';
import { replaceAdviceIn } from '../rebalance/planned-views.js';
import { nameOf, unavailableNodes, type ViewContext } from '../reports/view-context.js';
import { brokenLinks } from '../views/broken-links.js';
import { heldByTarget, hintText } from './hint-alerts.js';
import { levelsView } from '../views/levels-view.js';

/** More groups of broken links are merged, so that the alerts fit on a screen. */
const MAX_LINK_ALERTS = 4;

/** What the alerts about unreachable nodes are built from. */
interface Reach {
  readonly context: ViewContext;
  readonly nodes: readonly NodeView[];
  /** The levels that the viewed node can meet. */
  readonly levels: readonly LevelsView[];
  readonly hasCentres: boolean;
  readonly held: ReturnType<typeof heldByTarget>;
}

/**
 * Alerts on the nodes that cannot be reached: links that fail, and nodes that are suspect or down.
 * A data centre, rack or machine without any node that is up gets one alert.
 */
export function* reachAlerts(
  context: ViewContext,
  nodes: readonly NodeView[],
  levels: readonly LevelsView[],
): Steps<readonly AlertView[]> {
  const held = heldByTarget(nodes.flatMap(({ report }) => report ?? []));
  const reach = { context, nodes, levels, held, hasCentres: centresOf(nodes).length > 1 };
  const alerts: AlertView[] = [];
  for (const links of yield* brokenLinks(context, MAX_LINK_ALERTS))
    alerts.push(yield* linkAlert(reach, links));
  const refusing = refusingNodes(nodes);
  const silent = new Set(
    nodes.filter(({ nodeId, liveness, maintenance }) => {
      return liveness !== 'up' && !maintenance && !refusing.has(nodeId);
    }),
  );
  const { metadata } = context.view;
  const claimants = claimantsIn(
    metadata,
    nodes.flatMap(({ report }) => report ?? []),
  );
  for (const node of nodes.filter(({ liveness }) => liveness !== 'up')) {
    const alert = inPlaceAlert(metadata, node, claimants);
    if (alert === undefined) continue;
    alerts.push(alert);
    silent.delete(node);
  }
  for (const place of silent.size === 0 ? [] : placesOf(nodes)) {
    const lost = place.nodes.filter((node) => silent.has(node));
    const isLost = place.nodes.every(
      (node) => node.liveness !== 'up' && !refusing.has(node.nodeId),
    );
    if (!isLost || lost.length < (place.kind === 'dc' ? 1 : 2)) continue;
    const alert = placeAlert(reach, place, lost);
    alerts.push(place.kind === 'host' ? withHealingAdvice(reach, alert, lost) : alert);
    for (const node of lost) silent.delete(node);
  }
  for (const node of silent) alerts.push(withHealingAdvice(reach, nodeAlert(reach, node), [node]));
  const advice = replaceAdviceIn(metadata, context.stateOf);
  return advice === undefined ? alerts : alerts.map((alert) => withReplaceAdvice(alert, advice));
}

function withReplaceAdvice(alert: AlertView, { dead, command }: ReplaceAdvice): AlertView {
  const names = (alert.host ?? alert.rack)?.nodes ?? [alert.node ?? ''];
  const isAbout = alert.code === 'KV_NODE_DOWN' && names.some((name) => dead.includes(name));
  return isAbout ? { ...alert, hints: [command, ...alert.hints] } : alert;
}

/** Suggests healing for an outage that is longer than a reboot. */
function withHealingAdvice(
  { context }: Reach,
  alert: AlertView,
  lost: readonly NodeView[],
): AlertView {
  const isLong = lost.every(
    ({ liveness, membership, forMs }) =>
      liveness === 'down' && membership === 'normal' && forMs >= LIMITS.healSettleMs,
  );
  if (!isLong || context.view.metadata.healing !== undefined) return alert;
  const message = `${alert.message}; turn on healing to have a dead machine removed automatically`;
  return { ...alert, message, hints: ['kv help cluster heal', ...alert.hints] };
}

/**
 * Returns the peers that are silent only because they refuse the viewed node. A node that has no
 * working link cannot tell whether such a peer is down for the rest of the cluster.
 */
function refusingNodes(nodes: readonly NodeView[]): ReadonlySet<NodeId> {
  const peers = nodes.filter(({ viewing }) => !viewing);
  if (peers.some(({ liveness, link }) => liveness === 'up' && link === undefined)) return new Set();
  const faults = peers.map(({ link }) => link && faultOf(link));
  const isShutOut = faults.includes('own');
  const refusing = peers.filter((_, at) => {
    const fault = faults[at];
    return fault === undefined ? isShutOut : fault === 'own' || fault === 'either';
  });
  return new Set(refusing.map(({ nodeId }) => nodeId));
}

/** Returns the voters that are down. */
export function lostVoters(context: ViewContext, nodes: readonly NodeView[]): readonly NodeId[] {
  const refusing = refusingNodes(nodes);
  return context.view.metadata.voters.filter(
    (id) => context.stateOf(id) === 'down' && !refusing.has(id),
  );
}

function* linkAlert(reach: Reach, links: BrokenLinks): Steps<AlertView> {
  const ends = { from: groupText(reach, links.from), to: groupText(reach, links.to) };
  const refused = isRefusal(links);
  const effect = refused ? '' : yield* effectText(reach, links);
  return {
    severity: 'bad',
    code: refused ? 'KV_LINK_REFUSED' : 'KV_LINK_BROKEN',
    node: undefined,
    message: `${brokenLinksText(links, ends)}${effect}`,
    hints: [...causeHints(links), 'kv gossip matrix'],
    links,
  };
}

/** Says which levels work on one of the nodes that cannot dial: the viewed one, or the first. */
function* effectText(reach: Reach, links: BrokenLinks): Steps<string> {
  const { context, nodes, hasCentres } = reach;
  const from = new Set(links.from);
  const dialling = nodes.filter(({ name }) => from.has(name));
  const { nodeId, name, viewing } = dialling.find((node) => node.viewing) ?? dialling[0]!;
  const failing = context.results.get(nodeId)?.brokenLinks?.flatMap((one) => one.nodeIds) ?? [];
  const unavailable = unavailableNodes({ ...context, linkFailure: () => undefined }, failing);
  const levels = viewing
    ? reach.levels
    : yield* levelsView(context.view, { coordinator: nodeId, unavailable }).steps();
  return levels.length === 0 ? '' : `; through ${name}, ${levelsText(levels, hasCentres)}`;
}

/** Names the nodes by their data centre or rack, if they are all of its nodes that are not down. */
function groupText({ nodes }: Reach, names: readonly string[]): string {
  const named = new Set(names);
  const place = placesOf(nodes).find(
    (one) =>
      one.nodes.filter(({ name }) => named.has(name)).length === named.size &&
      one.nodes.every(({ name, liveness }) => named.has(name) || liveness === 'down'),
  );
  if (place === undefined || names.length < 2) return namesText(names);
  return `${PLACE_WORDS[place.kind]} ${place.name} (${namesText(names)})`;
}

/** Nodes that fail together. */
interface Place {
  readonly kind: 'dc' | 'rack' | 'host';
  readonly name: string;
  readonly nodes: readonly NodeView[];
}

const PLACE_WORDS = { dc: 'data centre', rack: 'rack', host: 'host' } as const;

/** Lists the places from the largest. A rack of one machine is known by that machine. */
function placesOf(nodes: readonly NodeView[]): readonly Place[] {
  const centres = centresOf(nodes);
  return [
    ...(centres.length > 1 ? centres : []).map((one): Place => ({ kind: 'dc', ...one })),
    ...racksOf(nodes)
      .filter((one) => one.nodes.length < nodes.length && hostsOf(one.nodes).length > 1)
      .map((one): Place => ({ kind: 'rack', ...one })),
    ...hostsOf(nodes).map((one): Place => ({ kind: 'host', name: one.host, nodes: one.nodes })),
  ];
}

/** The alert keeps the code of the alerts that it replaces, so that monitoring rules still match. */
function placeAlert(reach: Reach, place: Place, lost: readonly NodeView[]): AlertView {
  const { kind, name } = place;
  const names = lost.map((node) => node.name);
  // The nodes of a place are declared down one after the other.
  const down = lost.filter(({ liveness }) => liveness === 'down');
  const isDown = down.length > 0;
  const age = formatDuration(Math.max(...(isDown ? down : lost).map(({ forMs }) => forMs)));
  const state = isDown ? 'down' : 'suspect';
  const cause = sharedCauseText(reach, lost);
  const quoted = shellQuote(name);
  const commands = {
    dc: `kv status --dc ${quoted}`,
    rack: `kv status --rack ${quoted}`,
    host: `kv status --host ${quoted}`,
  };
  const message =
    kind === 'host'
      ? `host ${name} ${state} ${age}: none of its ${place.nodes.length} nodes responds (${namesText(names)}${cause})${isDown ? hintsText(reach, lost) : ''}`
      : `${PLACE_WORDS[kind]} ${name} (${namesText(names)}) is ${isDown ? 'unreachable' : 'suspect'} for ${age}${cause}${isDown ? outageText(reach, lost) : ''}`;
  return {
    severity: isDown ? 'bad' : 'warn',
    code: isDown ? 'KV_NODE_DOWN' : 'KV_NODE_SUSPECT',
    node: place.nodes.length === 1 ? names[0] : undefined,
    message,
    hints: [commands[kind], 'kv gossip'],
    [kind]: { name, nodes: names },
  };
}

/** Says which levels still work, and what waits for the nodes as hints. */
function outageText({ nodes, levels, hasCentres, held }: Reach, lost: readonly NodeView[]): string {
  const here = hasCentres ? `in ${nodes.find(({ viewing }) => viewing)?.dc ?? ''}, ` : '';
  const works = levels.length === 0 ? '' : `; ${here}${levelsText(levels, hasCentres)}`;
  const hints = lost.flatMap(({ nodeId }) => held.get(nodeId) ?? []);
  if (hints.length === 0) return `${works}; no hints wait for it`;
  // A brief report counts the hints for its smaller targets without naming them.
  const unlisted = nodes.flatMap(({ report }) => report?.unlisted ?? []);
  const more = unlisted.reduce((sum, one) => sum + one.hints, 0);
  const count = hints.reduce((sum, one) => sum + one.count, more);
  const bytes = [...hints.map((one) => one.bytes), ...unlisted.map((one) => one.hintBytes)];
  const size = formatSize(bytes.reduce((sum, one) => sum + one, 0));
  const amount = `${more > 0 ? 'up to ' : ''}${formatCount(count)}`;
  const left = formatDuration(
    hints.reduce((min, one) => Math.min(min, one.windowLeftMs), Infinity),
  );
  const wait = count === 1 ? `hint (${size}) waits` : `hints (${size}) wait`;
  return `${works}; ${amount} ${wait} for it for another ${left}, and repair delivers the rest`;
}

function hintsText({ held }: Reach, lost: readonly NodeView[]): string {
  return hintText(lost.flatMap(({ nodeId }) => held.get(nodeId) ?? []));
}

/** Silence is what "down" already says, and a refusal has an alert with the next step. */
function sharedCauseText({ context }: Reach, lost: readonly NodeView[]): string {
  const failures = lost.flatMap(({ link }) => link ?? []);
  const [first] = failures;
  if (first === undefined || first.cause === 'no-response') return '';
  if (failures.some(({ cause }) => cause !== first.cause)) return '';
  const ends = {
    from: nameOf(context, context.ownId),
    to: namesText(lost.map(({ name }) => name)),
  };
  return `; ${isRefusal(first) ? causeText(first, ends) : remedyText(first, ends)}`;
}

/** Names the next step for a member that a new node of its name is to replace. */
function inPlaceAlert(
  metadata: ClusterMetadata,
  { nodeId, name, liveness, forMs }: NodeView,
  claimants: readonly NodeDescriptor[],
): AlertView | undefined {
  const member = memberOf(metadata, nodeId);
  const down = (text: string, hint: string): AlertView => {
    const message = `${liveness} ${formatDuration(forMs)}: ${text}`;
    return { severity: 'bad', code: 'KV_NODE_DOWN', node: name, message, hints: [hint] };
  };
  if (member?.formerName !== undefined)
    return down(
      `it lost its data, and the new ${member.formerName} replaces it`,
      'kv cluster plan',
    );
  if (member === undefined || !claimants.some((one) => one.name === name)) return undefined;
  return down(
    `it was started without its data, and waits; mount its volume, or if the data is lost, ${inPlaceStep(metadata, member)}`,
    member.state === 'normal'
      ? `kv node replace ${name} --with ${name} --dry-run`
      : 'kv cluster plan',
  );
}

function nodeAlert(reach: Reach, node: NodeView): AlertView {
  const { name, liveness, reason, forMs } = node;
  const isDown = liveness === 'down';
  const cause = sharedCauseText(reach, [node]);
  const why = isRefusal(node.link) || reason === '' ? cause.slice(2) : `${reason}${cause}`;
  return {
    severity: isDown ? 'bad' : 'warn',
    code: isDown ? 'KV_NODE_DOWN' : 'KV_NODE_SUSPECT',
    node: name,
    message: `${liveness} ${formatDuration(forMs)}${why === '' ? '' : ` (${why})`}${isDown ? hintsText(reach, [node]) : ''}`,
    hints: [`kv node show ${name}`, 'kv gossip'],
  };
}
