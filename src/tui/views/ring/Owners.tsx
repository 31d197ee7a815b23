import { heldCopy, type OwnersView, type OwnerView } from '../../../core/views/ring-views.js';
import { padText } from '../../../host/text-width.js';
import { formatSize } from '../../../stdx/size.js';
import { formatToken } from '../../text/format.js';
import type { Area } from '../../state/layout.js';
import { clean, span, type Line } from '../../text/span.js';
import { shownFacts, type Lookup, type State } from '../../state/state.js';
import type { Theme } from '../../terminal/theme.js';
import { rule } from '../../widgets/Rule.js';
import { stateMark, stateSpan } from '../node-state.js';

const MAX_OWNERS = 5;

/** Height of the key lookup panel. */
export function lookupRows(lookup: Lookup | undefined, height: number): number {
  if (lookup === undefined) return 0;
  const owners = lookup.owners?.replicas.length ?? 1;
  return 1 + Math.max(1, Math.min(owners, MAX_OWNERS, height - 8));
}

/** Renders the owners of the looked-up key and the record that each one holds. */
export function lookupLines(state: State, area: Area, theme: Theme): readonly Line[] {
  const { lookup } = state;
  if (lookup === undefined) return [];
  const rows = lookupRows(lookup, area.height) - 1;
  const namespace = lookup.owners?.namespace ?? 'default';
  // A key that seems lost is more often in another namespace.
  const isAbsent = lookup.owners?.replicas.some(({ copy }) => copy === 'missing') === true;
  const place = namespace === 'default' && !isAbsent ? '' : ` in ${clean(namespace)}`;
  const title: Line = [span(`key ${clean(lookup.key)}${place}`, 'bold')];
  if (lookup.error !== undefined) {
    return [rule(area.width, theme.glyphs, { title }), [span(` ${clean(lookup.error)}`, 'bad')]];
  }
  const { owners } = lookup;
  if (owners === undefined) {
    return [rule(area.width, theme.glyphs, { title }), [span(' querying owners', 'dim')]];
  }
  const lines = replicaLines(owners, state).slice(0, rows);
  return [rule(area.width, theme.glyphs, { title, note: summary(owners) }), ...lines];
}

/** Renders each owner's record. One that is older than another's is marked as stale. */
export function replicaLines({ replicas, atMs }: OwnersView, state: State): readonly Line[] {
  const names = Math.max(...replicas.map(({ node }) => node.length), 2);
  const newest = replicas.reduce((max, { version = '' }) => (version > max ? version : max), '');
  return replicas.map((owner, i) =>
    ownerLine(current(owner, state), { rank: i + 1, names, atMs, newest }),
  );
}

function summary({ token, quorum, alive, replicas, home }: OwnersView): Line {
  const around = ((token >>> 0) / 2 ** 32) * 100;
  const reached = alive >= quorum;
  return [
    span(`${formatToken(token)} ${around.toFixed(1)}%  `, 'dim'),
    span(`quorum ${quorum} ${home === undefined ? `of ${replicas.length}` : `in ${clean(home)}`} `),
    span(reached ? 'reachable' : 'NOT reachable', reached ? 'ok' : 'bad'),
  ];
}

/** Combines an owner's record, which was fetched once, with the node's live state. */
function current(owner: OwnerView, state: State): OwnerView {
  const node = shownFacts(state).tick?.status.nodes.find(({ name }) => name === owner.node);
  return node === undefined ? owner : { ...owner, state: node.state, forMs: node.forMs };
}

function ownerLine(
  owner: OwnerView,
  { rank, names, atMs, newest }: { rank: number; names: number; atMs: number; newest: string },
): Line {
  const copy = (owner.version ?? newest) < newest ? 'stale' : heldCopy(owner, atMs);
  const size = owner.sizeBytes === undefined ? '' : formatSize(owner.sizeBytes);
  const word = stateSpan(owner.state, owner.forMs);
  const wrong = copy === 'missing' || copy === 'corrupt' || copy === 'stale';
  return [
    span(' '),
    stateMark(owner.state),
    span(` ${rank} `, 'accent'),
    span(`${padText(clean(owner.node), names)} ${padText(owner.role, 7)} `),
    span(`${padText(word.text, 10)} `, word.role),
    span(`${padText(copy, 9)} `, wrong ? 'warn' : undefined),
    span(`${padText(size, 8, 'right')} `),
    span(clean(owner.error?.message ?? owner.version ?? ''), 'dim'),
  ];
}
