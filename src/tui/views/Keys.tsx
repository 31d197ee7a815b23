import type { ReactNode } from 'react';
import { clipText } from '../../host/text-width.js';
import { formatElapsed, formatShare } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import { bodyArea } from '../state/layout.js';
import { matches } from '../state/rows.js';
import { shownFacts, type Browse, type KeyRow, type State } from '../state/state.js';
import { formatClock } from '../text/format.js';
import { span } from '../text/span.js';
import { wrap } from '../text/wrap.js';
import { Fitting, Line } from '../widgets/Boxes.js';
import { figureColumn, longTextColumn } from '../widgets/columns.js';
import { Rule } from '../widgets/Rule.js';
import { Table, type Column } from '../widgets/Table.js';
import { Text } from '../widgets/Text.js';
import { Replicas } from './ring/Owners.js';
import { listSelector, type StateProps } from './view.js';

/** The summary, the titles, and the rules above the replicas and the value. */
const FIXED_ROWS = 4;
const PREFIX_CELLS = 24;

export const keyList = listSelector<KeyRow>('keys', (state) => ({
  rows: state.browse.rows.filter(({ text }) => matches(state.places.keys.filter, [text])),
  columns: columnsOf(state, []),
  idOf: ({ id }) => id,
  visible: Math.max(2, Math.floor(bodyArea(state).height / 2) - 2),
}));

export function selectedKey(state: State): KeyRow | undefined {
  return keyList(state).current;
}

/** Lists the keys of a namespace, above the replicas and the value of the selected one. */
export function Keys({ state }: StateProps): ReactNode {
  const { current, table } = keyList(state);
  const { error, detail } = state.browse;
  const rows = bodyArea(state).height - FIXED_ROWS - table.window.visible;
  return (
    <>
      <Summary {...state.browse} />
      {error !== undefined && <Problem text={error} />}
      <Table
        {...table}
        columns={columnsOf(state, table.rows)}
        tint={({ isGone }) => (isGone === true ? 'dim' : undefined)}
      />
      {current && <Rule title="replicas" />}
      {current && detail?.id === current.id && <Detail state={state} detail={detail} rows={rows} />}
    </>
  );
}

function Summary(browse: Browse): ReactNode {
  const { namespace, prefix, rows, unfinished, progress, isLoading, error, listedAt } = browse;
  const { feed } = browse;
  const more = unfinished.length === 0 ? '' : `, ${formatShare(progress)} scanned: m for more`;
  const count = error !== undefined && more === '' ? '' : countOf(rows.length, 'key') + more;
  return (
    <Fitting>
      <Text>
        <Text role="dim">namespace</Text> <Text role="bold">{namespace}</Text>
      </Text>
      {(isLoading || count !== '') && <Text>{isLoading ? 'scanning' : count}</Text>}
      {feed && <Text role="accent">following{feed.hasSkipped === true && ', some skipped'}</Text>}
      {prefix !== '' && <Text role="accent">prefix {clipText(prefix, PREFIX_CELLS)}</Text>}
      {listedAt && <Text role="dim">listed at {formatClock(listedAt.wallMs)}</Text>}
    </Fitting>
  );
}

interface DetailProps extends StateProps {
  readonly detail: NonNullable<Browse['detail']>;
  /** The room for the replicas and the value. */
  readonly rows: number;
}

function Detail({ state, detail: { owners, value, readAt }, rows }: DetailProps): ReactNode {
  const room = Math.max(0, rows - (typeof owners === 'string' ? 1 : owners.replicas.length));
  const width = bodyArea(state).width - 1;
  const lines = typeof value === 'string' ? [] : value.slice(0, room + 1);
  const shown = lines.flatMap((line) => (line === '' ? [''] : wrap(line, width)));
  return (
    <>
      {typeof owners === 'string' ? (
        <Problem text={owners} />
      ) : (
        <Replicas state={state} owners={owners} />
      )}
      <Rule
        title={`value, read at ${formatClock(readAt.wallMs)}`}
        note={shown.length > room && <Text role="warn">enter shows more</Text>}
      />
      {typeof value === 'string' && <Problem text={value} />}
      {shown.slice(0, room).map((line, at) => (
        <Line key={at}>{line}</Line>
      ))}
    </>
  );
}

function Problem({ text }: { readonly text: string }): ReactNode {
  return (
    <Line role="bad" wrap="wrap">
      {text}
    </Line>
  );
}

function columnsOf(state: State, rows: readonly KeyRow[]): readonly Column<KeyRow>[] {
  // The cluster's clock decides when a value expires.
  const nowMs = shownFacts(state).tick?.status.atMs ?? 0;
  const age = (ms: number): string => `${formatElapsed(Math.max(0, nowMs - ms))} ago`;
  const ttl = (ms: number): string => (ms > nowMs ? formatElapsed(ms - nowMs) : 'expired');
  return [
    longTextColumn(rows, { id: 'key', max: 200, text: ({ text }) => text.padEnd(32) }),
    {
      ...figureColumn<KeyRow>({
        id: 'size',
        width: 8,
        value: (row) => row.sizeBytes,
        show: formatSize,
      }),
      cell: ({ sizeBytes, isGone }) => span(isGone === true ? 'gone' : formatSize(sizeBytes)),
    },
    figureColumn({ id: 'written', width: 11, value: (row) => row.version.ms, show: age }),
    figureColumn({ id: 'ttl', width: 7, value: (row) => row.expiresAtMs, show: ttl }),
  ];
}
