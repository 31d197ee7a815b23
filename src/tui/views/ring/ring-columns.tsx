import type { PlanNodeView } from '../../../core/rebalance/topology-views.js';
import type { RingNodeView } from '../../../core/views/ring-views.js';
import { formatShare } from '../../../stdx/figures.js';
import { MIN_WIDE_COLUMNS } from '../../state/layout.js';
import { span, type Role } from '../../text/span.js';
import { figureColumn, nameColumn } from '../../widgets/columns.js';
import { largest, Sparkline } from '../../widgets/Sparkline.js';
import type { Column } from '../../widgets/Table.js';
import { Text } from '../../widgets/Text.js';
import { stateRole } from '../node-state.js';
import { afterSpan } from '../jobs/plan-node-columns.js';

export interface RingColumnContext {
  readonly nodes: readonly RingNodeView[];
  readonly width: number;
  readonly letter: (name: string) => { readonly letter: string; readonly role: Role };
  /** The node's position among the owners of the looked-up key, starting at 1. */
  readonly rank: (name: string) => number | undefined;
  /** Each node's part in the topology change. Undefined if there is no change. */
  readonly after: ReadonlyMap<string, PlanNodeView> | undefined;
}

export function ringColumns(context: RingColumnContext): readonly Column<RingNodeView>[] {
  const isWide = context.width >= MIN_WIDE_COLUMNS;
  return [
    ...identityColumns(context, isWide),
    stripColumn(context, isWide),
    figureColumn({ id: 'vnodes', drop: 5, value: ({ vnodes }) => vnodes, show: String }),
    figureColumn({ id: 'primary', value: ({ primary }) => primary, show: formatShare }),
    figureColumn({ id: 'holds', value: ({ holds }) => holds, show: formatShare }),
    ...afterColumns(context),
  ];
}

function identityColumns(
  { nodes, letter, rank }: RingColumnContext,
  isWide: boolean,
): readonly Column<RingNodeView>[] {
  const columns: Column<RingNodeView>[] = [
    {
      id: 'letter',
      title: '',
      align: 'left',
      min: 1,
      max: 1,
      drop: 0,
      cell: ({ name }) => span(letter(name).letter, letter(name).role),
    },
    nameColumn(nodes, { id: 'node', text: ({ name }) => name }),
    {
      id: 'state',
      title: 'STATE',
      align: 'left',
      min: 7,
      max: 8,
      drop: 0,
      // Omit the duration to leave room for the strip. Other views show it.
      cell: ({ name, state }) => {
        const owner = rank(name);
        if (owner === undefined) return span(state, stateRole(state));
        return (
          <Text role={stateRole(state)}>
            {state} <Text role="accent">{owner}</Text>
          </Text>
        );
      },
      sort: ({ state }) => state,
    },
  ];
  if (!isWide) return columns;
  return [...columns, nameColumn(nodes, { id: 'rack', max: 8, drop: 3, text: ({ rack }) => rack })];
}

/** Each node's share after the change. Shown only while a change is running or staged. */
function afterColumns({ after }: RingColumnContext): readonly Column<RingNodeView>[] {
  if (after === undefined) return [];
  return [
    {
      id: 'after',
      title: 'AFTER',
      align: 'right',
      min: 6,
      max: 6,
      drop: 0,
      cell: ({ name }) => afterSpan(after.get(name)),
      sort: ({ name }) => after.get(name)?.holdsAfter,
    },
  ];
}

function stripColumn({ nodes, after }: RingColumnContext, isWide: boolean): Column<RingNodeView> {
  const max = largest(nodes.map(({ strip }) => largest(strip)));
  return {
    id: 'strip',
    title: 'SHARE OF EACH PART',
    align: 'left',
    min: isWide ? 30 : 20,
    max: 40,
    drop: 0,
    cell: ({ name, state, primary, strip }, width) =>
      primary === 0 ? (
        span(withoutRanges(state, after?.get(name)), 'dim')
      ) : (
        <Sparkline
          samples={squeeze(strip, width)}
          width={Math.min(width, strip.length)}
          max={max}
        />
      ),
  };
}

/** Describes a node with no ranges, such as `joining, gets 49.8%`. */
function withoutRanges(state: RingNodeView['state'], moves: PlanNodeView | undefined): string {
  return moves === undefined || moves.gains === 0
    ? state
    : `${state}, gets ${formatShare(moves.gains)}`;
}

/** Downsamples the strip to `width` cells by averaging. */
function squeeze(strip: readonly number[], width: number): readonly number[] {
  if (strip.length <= width) return strip;
  return Array.from({ length: width }, (_, cell) => {
    const from = Math.floor((cell * strip.length) / width);
    const to = Math.max(from + 1, Math.floor(((cell + 1) * strip.length) / width));
    const covered = strip.slice(from, to);
    return covered.reduce((sum, share) => sum + share, 0) / covered.length;
  });
}
