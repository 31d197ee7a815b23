import { Box } from 'ink';
import type { ReactNode } from 'react';
import { heldCopy, type OwnersView } from '../../../core/views/ring-views.js';
import { formatSize } from '../../../stdx/size.js';
import { nodeRows } from '../../state/rows.js';
import type { Lookup } from '../../state/state.js';
import { formatToken } from '../../text/format.js';
import { Field, Line } from '../../widgets/Boxes.js';
import { widest } from '../../widgets/columns.js';
import { Rule } from '../../widgets/Rule.js';
import { Text } from '../../widgets/Text.js';
import { stateMark, stateSpan } from '../node-state.js';
import type { StateProps } from '../view.js';

const MAX_OWNERS = 5;

/** Height of the key lookup panel. */
export function lookupRows(lookup: Lookup | undefined, height: number): number {
  if (lookup === undefined) return 0;
  const owners = lookup.owners?.replicas.length ?? 1;
  return 1 + Math.max(1, Math.min(owners, MAX_OWNERS, height - 8));
}

/** The owners of the looked-up key and the record that each one holds. */
export function Owners({ state, lookup }: StateProps & { readonly lookup: Lookup }): ReactNode {
  const { key, owners, error } = lookup;
  const namespace = owners?.namespace ?? 'default';
  // A key that seems lost is more often in another namespace.
  const isAbsent = owners?.replicas.some(({ copy }) => copy === 'missing') === true;
  const place = namespace === 'default' && !isAbsent ? '' : ` in ${namespace}`;
  return (
    <>
      <Rule title={`key ${key}${place}`} note={owners && <Quorum owners={owners} />} />
      {owners === undefined ? (
        <Line role={error === undefined ? 'dim' : 'bad'}>{error ?? 'querying owners'}</Line>
      ) : (
        <Replicas state={state} owners={owners} />
      )}
    </>
  );
}

function Quorum({ owners }: { readonly owners: OwnersView }): ReactNode {
  const { token, quorum, alive, replicas, home } = owners;
  const around = ((token >>> 0) / 2 ** 32) * 100;
  return (
    <Text>
      <Text role="dim">{`${formatToken(token)} ${around.toFixed(1)}%  `}</Text>
      quorum {quorum} {home === undefined ? `of ${replicas.length}` : `in ${home}`}{' '}
      {alive >= quorum ? <Text role="ok">reachable</Text> : <Text role="bad">NOT reachable</Text>}
    </Text>
  );
}

/** Each owner's record. One that is older than another's is marked as stale. */
export function Replicas({
  state,
  owners,
}: StateProps & { readonly owners: OwnersView }): ReactNode {
  const { replicas, atMs } = owners;
  const names = widest(replicas, ({ node }) => node, { min: 2, max: 16 });
  const newest = replicas.reduce((max, { version = '' }) => (version > max ? version : max), '');
  return replicas.map((owner, at) => {
    // The record was fetched once, but the node's state is live.
    const node = nodeRows(state).byName.get(owner.node) ?? owner;
    const mark = stateMark(node.state);
    const word = stateSpan(node.state, node.forMs);
    const copy = (owner.version ?? newest) < newest ? 'stale' : heldCopy(owner, atMs);
    const isWrong = copy === 'missing' || copy === 'corrupt' || copy === 'stale';
    return (
      <Box key={at} paddingLeft={1} columnGap={1} flexShrink={0}>
        <Field width={1} role={mark.role}>
          {mark.text}
        </Field>
        <Field width={String(replicas.length).length} role="accent">
          {at + 1}
        </Field>
        <Field width={names}>{owner.node}</Field>
        <Field width={7}>{owner.role}</Field>
        <Field width={10} role={word.role}>
          {word.text}
        </Field>
        <Field width={9} role={isWrong ? 'warn' : undefined}>
          {copy}
        </Field>
        <Field width={8} align="right">
          {owner.sizeBytes !== undefined && formatSize(owner.sizeBytes)}
        </Field>
        <Text role="dim">{owner.error?.message ?? owner.version}</Text>
      </Box>
    );
  });
}
