import { percent } from '../../core/rebalance/plan-text.js';
import { padText } from '../../host/text-width.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import type { JobRow } from '../job-rows.js';
import { MIN_WIDE_COLUMNS } from '../layout.js';
import { clean, span, type Line, type Role, type Span } from '../line.js';
import type { Glyphs } from '../theme.js';
import { bar } from '../widgets/bar.js';
import { widest, type Column } from '../widgets/table.js';

export interface JobColumnContext {
  readonly rows: readonly JobRow[];
  readonly width: number;
  /** Undefined when the columns are used only for sorting. */
  readonly glyphs: Glyphs | undefined;
}

const ROLES: Readonly<Record<JobRow['state'], Role>> = {
  running: 'info',
  resumed: 'info',
  paused: 'warn',
  staged: 'warn',
  done: 'ok',
  failed: 'bad',
  cancelled: 'dim',
  interrupted: 'bad',
};

/** The job's state as coloured text. */
function jobStateSpan({ state }: JobRow): Span {
  return span(state, ROLES[state]);
}

/** The marker for a failed or blocked job. */
export function jobMark({ state, isBlocked }: JobRow): Span {
  if (state === 'failed' || state === 'interrupted') return span('x', 'bad');
  return isBlocked ? span('!', 'warn') : span(' ');
}

export function jobColumns(context: JobColumnContext): readonly Column<JobRow>[] {
  return [...identityColumns(context), ...progressColumns(context), ...endColumns(context)];
}

function identityColumns({ rows }: JobColumnContext): readonly Column<JobRow>[] {
  const width = (
    texts: readonly string[],
    [min, max]: readonly [number, number],
  ): { min: number; max: number } => {
    const cells = widest(
      texts.map((one) => [span(one)]),
      { min, max },
    );
    return { min: cells, max: cells };
  };
  return [
    {
      ...text('job', 'JOB', ({ id }) => id),
      ...width(
        rows.map(({ id }) => id),
        [6, 12],
      ),
      drop: 0,
    },
    {
      id: 'state',
      title: 'STATE',
      align: 'left',
      ...width(
        rows.map(({ state }) => state),
        // Keeps the layout stable when a running job is paused.
        [7, 11],
      ),
      drop: 0,
      cell: (row) => [jobStateSpan(row)],
      sort: ({ state }) => state,
    },
    // Fits the longest plan step, so the layout is stable between steps.
    { ...text('step', 'STEP', ({ step }) => step || UNKNOWN), min: 10, max: 10, drop: 4 },
  ];
}

function progressColumns({ width, glyphs }: JobColumnContext): readonly Column<JobRow>[] {
  const isWide = width >= MIN_WIDE_COLUMNS;
  return [
    {
      id: 'done',
      title: 'DONE',
      align: isWide ? 'left' : 'right',
      min: isWide ? 11 : 4,
      max: isWide ? 24 : 4,
      drop: 0,
      cell: (row, cells): Line => {
        const { share } = row;
        if (share === undefined) return [span(padText(UNKNOWN, isWide ? 4 : 1, 'right'), 'dim')];
        const done = span(padText(percent(share), 4, 'right'));
        if (!isWide || glyphs === undefined) return [done];
        const { role = 'info' } = jobStateSpan(row);
        return [done, span(' '), ...bar({ value: share, max: 1, role }, cells - 5, glyphs)];
      },
      sort: ({ share }) => share,
    },
    {
      ...figure('moved', 'MOVED', ({ bytes, of }) =>
        of.kind === 'staged' ? undefined : formatSize(bytes),
      ),
      min: 8,
      max: 8,
      drop: 3,
      sort: ({ bytes }) => bytes,
    },
    {
      ...figure('rate', 'RATE', ({ rate }) =>
        rate === undefined ? undefined : `${formatSize(rate)}/s`,
      ),
      min: 10,
      max: 10,
      drop: 2,
      sort: ({ rate }) => rate,
    },
  ];
}

function endColumns({ rows }: JobColumnContext): readonly Column<JobRow>[] {
  const names = widest(
    rows.map(({ node }) => [span(node)]),
    { min: 4, max: 12 },
  );
  return [
    { ...text('on', 'ON', ({ node }) => node || UNKNOWN), min: names, max: names, drop: 5 },
    { ...text('what', 'WHAT', ({ about }) => about), min: 12, max: 60, drop: 0 },
  ];
}

type Shown = Pick<Column<JobRow>, 'id' | 'title' | 'align' | 'cell' | 'sort'>;

function text(id: string, title: string, value: (row: JobRow) => string): Shown {
  return {
    id,
    title,
    align: 'left',
    cell: (row) => [span(clean(value(row)))],
    sort: value,
  };
}

function figure(
  id: string,
  title: string,
  show: (row: JobRow) => string | undefined,
): Omit<Shown, 'sort'> {
  return {
    id,
    title,
    align: 'right',
    cell: (row) => {
      const shown = show(row);
      return shown === undefined ? [span(UNKNOWN, 'dim')] : [span(shown)];
    },
  };
}
