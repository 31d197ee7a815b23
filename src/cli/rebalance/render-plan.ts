import { blockersOf } from '../../core/rebalance/plan-blockers.js';
import { planProgress } from '../../core/rebalance/plan-progress.js';
import { copiedText, pausedText, percent } from '../../core/rebalance/plan-words.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type {
  PlanCheck,
  PlanChecks,
  PlanNodeView,
  PlanPreview,
  PlanView,
  TopologyView,
} from '../../core/rebalance/topology-views.js';
import { shownStateOf, type ShownState } from '../../core/views/node-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatShare, UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import { stateMark, stateRole } from '../node/render-node-state.js';
import { adviceLines, document, flow } from '../output/lines.js';
import type { Look } from '../output/look.js';
import { renderLongTable } from '../output/many-rows.js';
import { cleanText } from '../output/show-key.js';
import type { Column } from '../output/table.js';
import { wrapText } from '../output/text-width.js';

/** Context for rendering a plan. */
export interface PlanFrame {
  /** Strictness of the safety checks. */
  readonly checks: PlanChecks;
  /** Suggested next commands. */
  readonly next: readonly string[];
  /** True for a preview that has not been staged. */
  readonly isTried?: boolean;
}

/**
 * Renders a staged or running plan: changes, data movement, a row per node, checks and next steps.
 */
export function renderPlan(view: TopologyView, frame: PlanFrame, look: Look): string {
  const { plan, staged, preview } = view;
  if (plan === undefined && staged.length === 0)
    return document(['no staged changes, no running plan', ...nextLines(frame.next, look)]);
  const changes = plan?.changes ?? staged;
  const isStaged = plan === undefined && frame.isTried !== true;
  return document([
    ...(plan === undefined ? [] : planLines(plan, preview, look)),
    ...labelled(isStaged ? 'staged' : 'changes', changes.map(textOf), look),
    ...(plan === undefined ? [] : laterLines(plan, staged, look)),
    ...(preview === undefined ? [] : previewLines(view, preview, { frame, look })),
    ...nextLines(frame.next, look),
  ]);
}

/** Lists what waits for the running plan. */
function laterLines(
  { interrupted }: PlanView,
  staged: TopologyView['staged'],
  look: Look,
): readonly string[] {
  const resumes =
    interrupted === undefined
      ? []
      : [
          `${jobOf(interrupted)} is interrupted and resumes: ${interrupted.changes.map(textOf).join(', ')}`,
        ];
  return [...labelled('then', resumes, look), ...labelled('staged', staged.map(textOf), look)];
}

function textOf({ text }: { readonly text: string }): string {
  return cleanText(text);
}

function planLines(
  plan: PlanView,
  preview: PlanPreview | undefined,
  look: Look,
): readonly string[] {
  // A previewed plan has no id yet.
  if (preview !== undefined && preview.checks.length > 0) return [];
  return [
    ...planHead(plan, preview, look),
    ...(plan.waitsFor === '' ? [] : labelled('waits', [`for ${cleanText(plan.waitsFor)}`], look)),
  ];
}

/** Renders a plan's id and progress: `plan  p-12  write-both  62% of ranges  1.2 GiB moved`. */
export function planHead(
  plan: PlanView,
  preview: PlanPreview | undefined,
  { paint, width }: Look,
): readonly string[] {
  const { share, movedBytes } = progressOf(plan, preview);
  return flow(
    [
      `${'plan'.padEnd(LABEL)}${paint('bold', jobOf(plan))}`,
      plan.step,
      share === undefined ? '' : `${percent(share)} of ranges`,
      movedBytes === 0 ? '' : `${formatSize(movedBytes)} moved`,
      plan.paused ? paint('warn', cleanText(pausedText(plan))) : '',
    ],
    width,
    '  ',
  );
}

export function progressOf(
  plan: PlanView,
  preview: PlanPreview | undefined,
): ReturnType<typeof planProgress> {
  return planProgress(plan.id, preview?.nodes.map(({ report }) => report) ?? []);
}

function previewLines(
  { plan, streamBytesPerSecond }: TopologyView,
  preview: PlanPreview,
  { frame, look }: { readonly frame: PlanFrame; readonly look: Look },
): readonly string[] {
  const { nodes, checks } = preview;
  return [
    ...labelled('moves', [movesText(preview, streamBytesPerSecond)], look),
    '',
    ...renderLongTable(
      {
        columns: nodeColumns(plan),
        rank: ({ holds, holdsAfter }) => Math.abs(holdsAfter - holds),
        first: 'the largest changes',
      },
      nodes,
      look,
    ),
    ...(checks.length === 0 ? [] : ['', ...checkLines(checks, frame.checks, look)]),
  ];
}

function movesText(preview: PlanPreview, bytesPerSecond: number): string {
  const { ranges, movingRanges, movedBytes, movedMs } = preview;
  if (movingRanges === 0) return `nothing: all ${countOf(ranges, 'range')} keep their owners`;
  const moving = `${movingRanges} of ${countOf(ranges, 'range')}, ${copiedText(preview)}`;
  if (movedBytes === 0) return moving;
  return `${moving}: at least ${formatDuration(Math.max(1000, movedMs))} at ${formatSize(bytesPerSecond)}/s`;
}

function stateOf({ membership, liveness }: PlanNodeView): ShownState {
  return shownStateOf(membership, liveness);
}

/** Columns for each node's current and gained share, plus its progress while a plan runs. */
export function nodeColumns(plan: PlanView | undefined): readonly Column<PlanNodeView>[] {
  return [
    {
      title: '  NODE',
      cell: (node) => `${stateMark(stateOf(node))} ${node.node}`,
    },
    { title: 'STATE', cell: stateOf, role: (node) => stateRole(stateOf(node)) },
    right('LOAD', (node) => sizeOf(node.loadBytes)),
    right('HOLDS', ({ holds }) => formatShare(holds)),
    right('AFTER', ({ holdsAfter }) => formatShare(holdsAfter)),
    right('GETS', ({ gains }) => (gains === 0 ? UNKNOWN : formatShare(gains))),
    right('BYTES', ({ gains, gainsBytes }) => (gains === 0 ? UNKNOWN : formatSize(gainsBytes))),
    ...(plan === undefined || plan.step === 'prepare' ? [] : progressColumns(plan)),
    { ...right('DISK FREE', (node) => sizeOf(node.diskFreeBytes)), drop: 2 },
  ];
}

function progressColumns({ id }: PlanView): readonly Column<PlanNodeView>[] {
  const of = (node: PlanNodeView): PlanNodeView['report'] =>
    node.report?.plan === id ? node.report : undefined;
  return [
    right('RANGES', (node) => {
      const report = of(node);
      return report === undefined || report.ranges === 0
        ? UNKNOWN
        : `${report.rangesDone}/${report.ranges}`;
    }),
    {
      ...right('MOVED', (node) => {
        const bytes = of(node)?.movedBytes ?? 0;
        return bytes === 0 ? UNKNOWN : formatSize(bytes);
      }),
      drop: 3,
    },
    { title: 'WAITS FOR', cell: (node) => of(node)?.waitsFor ?? '', wide: true },
  ];
}

function right(title: string, cell: (node: PlanNodeView) => string): Column<PlanNodeView> {
  return { title, align: 'right', cell };
}

function sizeOf(bytes: number | undefined): string {
  return bytes === undefined ? UNKNOWN : formatSize(bytes);
}

/**
 * Renders each check's result. A failed check that this strictness does not require is a warning.
 */
function checkLines(
  checks: readonly PlanCheck[],
  strictness: PlanChecks,
  look: Look,
): readonly string[] {
  const blockers = blockersOf(checks, strictness);
  return checks.flatMap((check, i) => {
    const role = check.passed ? 'ok' : blockers.includes(check) ? 'bad' : 'warn';
    const word = { ok: 'OK', bad: 'FAIL', warn: 'WARN' }[role];
    const head = `${(i === 0 ? 'checks' : '').padEnd(LABEL)}${look.paint(role, word)}${' '.repeat(6 - word.length)}`;
    return hanging(head, LABEL + 6, wrapText(cleanText(check.message), look.width - LABEL - 6));
  });
}

const LABEL = 9;

/** Wraps text with a hanging indent after a label. */
function labelled(label: string, texts: readonly string[], { width }: Look): readonly string[] {
  const lines = texts.flatMap((text) => wrapText(text, width - LABEL));
  return hanging(label.padEnd(LABEL), LABEL, lines);
}

function hanging(head: string, indent: number, lines: readonly string[]): readonly string[] {
  return lines.map((line, i) => `${i === 0 ? head : ' '.repeat(indent)}${line}`);
}

function nextLines(next: readonly string[], look: Look): readonly string[] {
  const lines = adviceLines(next, look);
  return lines.length === 0 ? [] : ['', ...lines];
}
