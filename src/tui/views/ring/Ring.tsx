import type { ReactNode } from 'react';
import type { RingNodeView, RingView } from '../../../core/views/ring-views.js';
import { bodyArea } from '../../state/layout.js';
import { isChanging, plannedNodes, planNodes } from '../../state/planned.js';
import { ringRows } from '../../state/rows.js';
import { shownFacts, type State } from '../../state/state.js';
import { Fitting } from '../../widgets/Boxes.js';
import { Table } from '../../widgets/Table.js';
import { Text } from '../../widgets/Text.js';
import { stateMark } from '../node-state.js';
import { PlanLine } from '../PlanLine.js';
import { listSelector, type ViewProps } from '../view.js';
import { lookupRows, Owners } from './Owners.js';
import { ringColumns } from './ring-columns.js';
import { ringLetter, TokenBar } from './TokenBar.js';

/** Two lines, the scale, the bar, a line below it, and the titles of the table. */
const HEAD_ROWS = 6;
/** More racks than this never fit on the line. */
const MAX_BALANCES = 20;

export const ringList = listSelector<RingNodeView>('ring', (state) => {
  const { tick } = shownFacts(state);
  const { width, height } = bodyArea(state);
  const nodes = tick?.ring.nodes ?? [];
  const changes = tick !== undefined && isChanging(tick.status);
  const letters = new Map(nodes.map(({ name }, i) => [name, ringLetter(i)]));
  return {
    rows: ringRows(state),
    columns: ringColumns({
      nodes,
      width,
      after: changes ? planNodes(state) : undefined,
      letter: (name) => letters.get(name) ?? { letter: ' ', role: 'dim' },
      rank: (name) => rankOf(state, name),
    }),
    idOf: ({ name }) => name,
    visible: height - HEAD_ROWS - Number(changes) - lookupRows(state.lookup, height),
  };
});

function rankOf({ lookup }: State, name: string): number | undefined {
  const at = lookup?.owners?.replicas.findIndex(({ node }) => node === name) ?? -1;
  return at === -1 ? undefined : at + 1;
}

/** Shows ownership of the token space. */
export function Ring({ state, tick: { ring, status } }: ViewProps): ReactNode {
  const { table } = ringList(state);
  const { lookup } = state;
  const planned = plannedNodes(status);
  return (
    <>
      <Summary ring={ring} />
      <PlanLine status={status} />
      <TokenBar ring={ring} width={table.width - 2} owners={lookup?.owners} />
      <Table
        {...table}
        mark={({ name, state: word }) =>
          stateMark(word, name === ring.viewedFrom, planned.get(name))
        }
        tint={({ name }) => (rankOf(state, name) === undefined ? undefined : 'accent')}
      />
      {lookup && <Owners state={state} lookup={lookup} />}
    </>
  );
}

function Summary({ ring }: { readonly ring: RingView }): ReactNode {
  const { nodes, agreed, asked } = ring;
  const { spanningRacks, spanningHosts, total } = ring.replicaSets;
  const hasRacks = new Set(nodes.map(({ rack }) => rack)).size > 1;
  return (
    <>
      <Fitting columnGap={2}>
        <Text>
          ring <Text role="bold">{ring.hash.slice(0, 8)}</Text>
        </Text>
        <Text>epoch {ring.epoch}</Text>
        <Text>{nodes.reduce((sum, { vnodes }) => sum + vnodes, 0)} vnodes</Text>
        <Text>rf {ring.replicationFactor}</Text>
        <Text>
          agreed by{' '}
          <Text role={agreed === asked ? undefined : 'warn'}>
            {agreed} of {asked}
          </Text>
        </Text>
      </Fitting>
      <Fitting columnGap={2}>
        <Text>
          replica sets {hasRacks ? spanningRacks : spanningHosts} of {total} span{' '}
          {hasRacks ? 'racks' : 'hosts'}
        </Text>
        <Text>balance</Text>
        {ring.balance.slice(0, MAX_BALANCES).map(({ dc, rack, maxOverMean }, at) => (
          <Text key={at}>
            <Text role="dim">{rack ?? dc}</Text>{' '}
            <Text role={maxOverMean > 1.1 ? 'warn' : undefined}>{maxOverMean.toFixed(2)}</Text>
          </Text>
        ))}
      </Fitting>
    </>
  );
}
