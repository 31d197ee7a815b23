import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { majority, nextVoters } from '../../core/metadata/voters.js';
import { isRefusal } from '../../core/views/link-failures.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { CHOOSING_VOTERS } from '../../core/views/voter-state.js';
import { namesText } from '../../stdx/wording.js';
import { isServing, nameOf, type ViewContext } from '../reports/view-context.js';
import { lostVoters } from './reach-alerts.js';

const FIRST_WRITE = "every write fails, because a cluster's first write needs a vote";

/** Alerts if the metadata cannot change, or if the voters still have to follow the members. */
export function voterAlerts(context: ViewContext, nodes: readonly NodeView[]): AlertView[] {
  const lost = lostVoters(context, nodes);
  const alert =
    majorityAlert(context, nodes, lost) ??
    abstentionAlert(context, nodes, lost) ??
    firstWriteAlert(context, nodes) ??
    changeAlert(context);
  return alert === undefined ? [] : [alert];
}

function majorityAlert(
  context: ViewContext,
  nodes: readonly NodeView[],
  lost: readonly NodeId[],
): AlertView | undefined {
  const { voters, opened } = context.view.metadata;
  const alive = voters.length - lost.length;
  if (alive >= majority(voters.length)) return undefined;
  const names = lost.map((id) => nameOf(context, id)).join(', ');
  const message = `${alive} of ${voters.length} voters alive (${names} down): metadata cannot change, and no node can join, until a majority is up${opened ? '' : `; ${FIRST_WRITE}`}`;
  // Voters that respond, or that are behind a cut link, may still decide without this node.
  const reached = new Set(nodes.filter(({ liveness }) => liveness === 'up').map(({ dc }) => dc));
  const mayRun = nodes.some(
    ({ nodeId, link, dc }) => lost.includes(nodeId) && (isRefusal(link) || !reached.has(dc)),
  );
  return noMajority(message, mayRun ? [] : ['kv cluster recover --dry-run']);
}

/** Voters that were rolled back need a majority of the others, or else every member. */
function abstentionAlert(
  context: ViewContext,
  nodes: readonly NodeView[],
  lost: readonly NodeId[],
): AlertView | undefined {
  const { voters, opened } = context.view.metadata;
  const voting = voters.filter((id) => !lost.includes(id) && context.abstains?.(id) !== true);
  if (voting.length >= majority(voters.length)) return undefined;
  const down = nodes.filter(
    ({ liveness, membership }) => liveness === 'down' && membership !== 'removed',
  );
  const awaited = namesText(down.map(({ name }) => name)) || 'all members';
  const message = `${voting.length} of ${voters.length} voters can vote after a rollback or a copy: metadata cannot change, and those nodes count towards no quorum, until it has been compared with ${awaited}${opened ? '' : `; ${FIRST_WRITE}`}`;
  return noMajority(message, down.length === 0 ? [] : ['kv cluster recover --dry-run']);
}

/** A first write fails as soon as the voters stop responding, seconds before they count as down. */
function firstWriteAlert(context: ViewContext, nodes: readonly NodeView[]): AlertView | undefined {
  const { voters, opened } = context.view.metadata;
  if (opened) return undefined;
  const silent = nodes.filter(({ voter, error, link }) => voter && error && !isRefusal(link));
  const responding = voters.length - silent.length;
  if (responding >= majority(voters.length)) return undefined;
  const names = silent.map(({ name }) => name);
  const message = `${responding} of ${voters.length} voters respond (not ${names.join(', ')}): ${FIRST_WRITE}`;
  return noMajority(message, [`kv node show ${names[0]!}`]);
}

/** Only a change that the live nodes can make counts, so the alert ends by itself. */
function changeAlert(context: ViewContext): AlertView | undefined {
  const { metadata } = context.view;
  const canVote = (id: NodeId): boolean =>
    isServing(context, id) && context.abstains?.(id) !== true;
  if (nextVoters(metadata, canVote) === undefined) return undefined;
  const names = namesText(metadata.voters.map((id) => nameOf(context, id)).sort());
  const message = `${CHOOSING_VOTERS} (now ${names}): stop no node yet`;
  const hints = ['kv status --until healthy'];
  return { severity: 'warn', code: 'KV_VOTERS_CHANGING', node: undefined, message, hints };
}

function noMajority(message: string, hints: readonly string[]): AlertView {
  return { severity: 'bad', code: 'KV_NO_VOTER_MAJORITY', node: undefined, message, hints };
}
