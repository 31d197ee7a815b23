import type { ReactNode } from 'react';
import {
  awayState,
  hintsByTarget,
  repairMarks,
  unlistedHints,
  type TargetHints,
} from '../../../core/views/hint-backlog.js';
import type { StatusView } from '../../../core/views/status-views.js';
import { formatCount } from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { namesText } from '../../../stdx/wording.js';
import { bodyArea } from '../../state/layout.js';
import { hintRows } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import { Empty, Fitting, Line } from '../../widgets/Boxes.js';
import { nameColumn } from '../../widgets/columns.js';
import { Rule } from '../../widgets/Rule.js';
import { Table } from '../../widgets/Table.js';
import { Text } from '../../widgets/Text.js';
import { Advice } from '../Advice.js';
import { stateMark } from '../node-state.js';
import { listSelector, type StateProps, type ViewProps } from '../view.js';
import { hintColumns, keptColumns } from './hint-columns.js';

/** Two lines above the table, and its titles. */
const HEAD_ROWS = 3;
/** The rule, column titles and suggested command. */
const HOLDER_FRAME = 3;

export const hintList = listSelector<TargetHints>('hints', (state) => {
  const rows = hintRows(state);
  const nodes = shownFacts(state).tick?.status.nodes ?? [];
  const holders = holderRows(state, rows);
  const room = bodyArea(state).height - HEAD_ROWS - (holders === 0 ? 0 : HOLDER_FRAME + holders);
  return {
    rows,
    columns: hintColumns({ rows, nodes, elapsedMs: elapsedMs(state) }),
    idOf: ({ target }) => target,
    visible: Math.min(room, rows.length),
  };
});

/** Rows for the holder table: half the space, or all that the targets leave. */
function holderRows(state: State, rows: readonly TargetHints[]): number {
  const max = Math.max(0, ...rows.map(({ holders }) => holders.length));
  const room = bodyArea(state).height - HEAD_ROWS - HOLDER_FRAME;
  return Math.max(0, Math.min(max, Math.max(Math.floor(room / 2), room - rows.length)));
}

/** Shows stored hints per target node, with the time left and the replay rate. */
export function Hints({ state, tick: { status } }: ViewProps): ReactNode {
  const { all, current, table } = hintList(state);
  const isAnySilent = status.nodes.some(({ report }) => report === undefined);
  const none = `${isAnySilent ? 'no hints on responding nodes' : 'no node stores hints'}: no missed writes to replay`;
  return (
    <>
      <Totals status={status} />
      <DirtySlots status={status} />
      {current === undefined ? (
        <Empty>{state.places.hints.filter === '' ? none : 'no hints match the filter'}</Empty>
      ) : (
        <>
          <Table {...table} mark={({ targetState }) => stateMark(targetState)} />
          <Holders state={state} status={status} hints={current} rows={holderRows(state, all)} />
        </>
      )}
    </>
  );
}

/** Summarises total hints, the replay rate and nodes that did not report. */
function Totals({ status }: { readonly status: StatusView }): ReactNode {
  const all = hintsByTarget(status);
  const sum = (figure: 'count' | 'bytes' | 'bytesPerSecond'): number =>
    all.reduce((total, one) => total + one[figure], 0);
  const unlisted = unlistedHints(status);
  const hints = sum('count') + unlisted.count;
  const rate = sum('bytesPerSecond');
  const silent = status.nodes.filter(({ report }) => report === undefined).map(({ name }) => name);
  return (
    <Fitting>
      {all.length === 0 ? (
        <Text role="ok">no hints stored</Text>
      ) : (
        <>
          <Text role="warn">
            {unlisted.count > 0 && 'at least '}
            {all.length} {all.length === 1 ? 'node' : 'nodes'} missed writes
          </Text>
          <Text>
            {formatCount(hints)} {hints === 1 ? 'hint' : 'hints'},{' '}
            {formatSize(sum('bytes') + unlisted.bytes)}
          </Text>
        </>
      )}
      {unlisted.count > 0 && <Text role="warn">{formatCount(unlisted.count)} not in the rows</Text>}
      {rate > 0 && <Text role="info">replaying at {formatSize(rate)}/s</Text>}
      {silent.length > 0 && <Text role="dim">no reply from {namesText(silent, { max: 4 })}</Text>}
    </Fitting>
  );
}

/** Shows the number of dirty slots, which hints alone cannot fix, and the nodes that report them. */
function DirtySlots({ status }: { readonly status: StatusView }): ReactNode {
  const marks = repairMarks(status);
  if (marks === 0) return <Line role="dim">no slot needs repair</Line>;
  const by = status.nodes
    .filter(({ report }) => (report?.repairMarkedSlots ?? 0) > 0)
    .map(({ name, report }) => `${name} ${formatCount(report?.repairMarkedSlots ?? 0)}`);
  return (
    <Line>
      !{' '}
      <Text role="warn">
        {formatCount(marks)} repair {marks === 1 ? 'mark' : 'marks'}
      </Text>
      {`   reported by ${by.join(', ')}`}
    </Line>
  );
}

interface HoldersProps extends StateProps {
  readonly status: StatusView;
  readonly hints: TargetHints;
  readonly rows: number;
}

/** Lists the nodes that store hints for the selected node, and the command that helps next. */
function Holders({ state, status, hints, rows }: HoldersProps): ReactNode {
  const { target, holders } = hints;
  if (rows === 0) return null;
  const more = holders.length - rows;
  const holder = nameColumn(holders, { id: 'on', text: ({ node }) => node });
  const next =
    awayState(status, hints) === '' ? `kv hints replay ${target}` : `kv node show ${target}`;
  const command = hints.state === 'paused' ? `kv hints resume ${target}` : next;
  return (
    <>
      <Rule title={`hints for ${target}`} note={more > 0 && <Text role="warn">{more} more</Text>} />
      <Table
        columns={[holder, ...keptColumns(holders, elapsedMs(state))]}
        rows={holders.slice(0, rows)}
        width={bodyArea(state).width}
      />
      <Advice state={state} command={command} />
    </>
  );
}
