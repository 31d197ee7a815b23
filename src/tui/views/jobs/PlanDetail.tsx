import { describeStep } from '../../../core/rebalance/describe-plan.js';
import { planProgress } from '../../../core/rebalance/plan-progress.js';
import { copiedText, hasCause, movedText, percent, planWaits } from '../../../wording/plan-text.js';
import { jobOf } from '../../../core/rebalance/topology-plan.js';
import type {
  PlanPreview,
  PlanView,
  TopologyView,
} from '../../../core/rebalance/topology-views.js';
import { formatDuration } from '../../../stdx/duration.js';
import { formatSize } from '../../../stdx/size.js';
import { clean, joinFitting, span, type Line } from '../../text/span.js';
import { topologyOf } from '../../state/planned.js';
import { shownFacts, type State } from '../../state/state.js';
import { leftMsOf, rateOf } from '../../state/tracks.js';
import { drawTable } from '../../widgets/Table.js';
import { warningLines, type Detail, type DetailRoom } from './JobDetail.js';
import { stateMark } from '../node-state.js';
import { planNodeColumns, planNodeRows, type PlanNodeRow } from './plan-node-columns.js';

/** Shows a plan's progress, driver and blockers, and each node's part in it. */
export function planDetail(state: State, plan: PlanView, room: DetailRoom): Detail {
  const status = shownFacts(state).tick?.status;
  const nodes = status?.nodes ?? [];
  const topology = topologyOf(state);
  const reports = nodes.map(({ name, report }) => ({ node: name, report: report?.planReport }));
  return {
    facts: [
      stepLine(plan, room.area.width),
      progressLine(state, plan),
      ...waitsLines(planWaits(plan, reports), room),
    ],
    table: (rows) => nodeTable(state, { rows, room, topology }),
    command: `kv job watch ${jobOf(plan)}`,
  };
}

/** Shows the data that the staged changes would move, and any failed checks. */
export function stagedDetail(state: State, room: DetailRoom): Detail {
  const topology = topologyOf(state);
  const preview = topology?.preview;
  const checks = preview?.checks ?? [];
  const failed = checks.filter(({ passed, code }) => !passed || code !== undefined);
  return {
    facts: [
      ...(preview === undefined ? [loadingLine()] : [movesLine(preview)]),
      ...failed.flatMap(({ message }) => warningLines(message, 'warn', room)),
    ],
    table: (rows) => nodeTable(state, { rows, room, topology }),
    // This command reports whether the change can start, and how to start it.
    command: 'kv cluster plan',
  };
}

function loadingLine(): Line {
  return [span(' loading the preview', 'dim')];
}

function movesLine(preview: PlanPreview): Line {
  const { ranges, movingRanges } = preview;
  return [
    span(
      movingRanges === 0
        ? ` nothing moves: all ${ranges} ranges stay where they are`
        : ` ${movingRanges} of ${ranges} ranges move, ${copiedText(preview)}`,
    ),
  ];
}

/** Describes the current step and the driver. */
function stepLine({ step, driver }: PlanView, width: number): Line {
  const drives: Line =
    driver === ''
      ? [span('no driver: no voter is up', 'bad')]
      : [span(`driven by ${clean(driver)}`, 'dim')];
  const parts = [[span(describeStep(step))], drives];
  return [span(' '), ...joinFitting(driver === '' ? [...parts].reverse() : parts, width - 2)];
}

/** Renders a line even when the plan is not blocked, to keep the layout stable. */
function waitsLines(waits: readonly string[], room: DetailRoom): readonly Line[] {
  if (waits.length === 0) return [[span(' not blocked', 'dim')]];
  const text = clean(waits.join('; '));
  return hasCause(text) ? warningLines(text, 'warn', room) : [[span(` ${text}`, 'dim')]];
}

function progressLine(state: State, plan: PlanView): Line {
  const facts = shownFacts(state);
  const reports = (facts.tick?.status.nodes ?? []).map(({ report }) => report?.planReport);
  const { share, ...bytes } = planProgress(plan, reports);
  if (share === undefined) return [span(' nothing moved yet', 'dim')];
  const track = facts.tracks.get(jobOf(plan));
  const [rate, leftMs] = plan.paused ? [] : [rateOf(track), leftMsOf(track)];
  return [
    span(` ${percent(share)}`, 'bold'),
    span(`   ${movedText(bytes)} moved`),
    span(rate === undefined ? '' : `   ${formatSize(rate)}/s`, 'info'),
    span(leftMs === undefined ? '' : `   about ${formatDuration(leftMs)} left`),
  ];
}

/** Lists the affected nodes, largest gain first. */
function nodeTable(
  state: State,
  {
    rows,
    room,
    topology,
  }: {
    readonly rows: number;
    readonly room: DetailRoom;
    readonly topology: TopologyView | undefined;
  },
): readonly Line[] {
  const status = shownFacts(state).tick?.status;
  if (status === undefined || rows < 2) return [];
  const all = planNodeRows(status, topology, shownFacts(state).tracks);
  const visible = Math.min(rows - 1, all.length);
  if (visible === 0) return [];
  const lines = drawTable<PlanNodeRow>(
    {
      columns: planNodeColumns(all, status.plan !== undefined),
      rows: all.slice(0, visible),
      window: { top: 0, visible, total: visible },
      selected: undefined,
      sort: undefined,
      mark: ({ state: word, planned }) => stateMark(word, false, planned),
    },
    room.area.width,
    room.theme,
  );
  return lines;
}
