import { blockersOf } from '../../core/rebalance/plan-blockers.js';
import { planProgress } from '../../core/rebalance/plan-progress.js';
import { paceParts } from '../../wording/pace-text.js';
import {
  copiedText,
  estimateText,
  freedText,
  pausedText,
  percent,
  movedText,
} from '../../wording/plan-text.js';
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
import { wrapText } from '../../host/text-width.js';
import { formatKnownSize, formatShare, UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import { stateMark, stateRole } from '../node/render-node-state.js';
import { adviceLines, document, flow } from '../output/lines.js';
import { fewOf, renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { rightColumn, type Column } from '../output/table.js';
import { changesText } from './plan-text.js';
import { planNamespaceLines } from './render-plan-namespaces.js';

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
 * Renders a staged or running plan: changes, data movement, a row per node and namespace, checks
 * and next steps.
 */
export function renderPlan(view: TopologyView, frame: PlanFrame, options: RenderOptions): string {
  const { plan, staged, preview } = view;
  if (plan === undefined && staged.length === 0)
    return document(['no staged changes, no running plan', ...nextLines(frame.next, options)]);
  const changes = plan?.changes ?? staged;
  const isStaged = plan === undefined && frame.isTried !== true;
  return document([
    ...(plan === undefined ? [] : planLines(plan, preview, options)),
    ...labelled(isStaged ? 'staged' : 'changes', listed(changes, options), options),
    ...(plan === undefined ? [] : laterLines(plan, staged, options)),
    ...(preview === undefined
      ? []
      : previewLines(view, preview, { frame, renderOptions: options })),
    ...nextLines(frame.next, options),
  ]);
}

/** Lists what waits for the running plan. */
function laterLines(
  { interrupted }: PlanView,
  staged: TopologyView['staged'],
  options: RenderOptions,
): readonly string[] {
  const resumes =
    interrupted === undefined
      ? []
      : [`${jobOf(interrupted)} is interrupted and resumes: ${changesText(interrupted.changes)}`];
  return [
    ...labelled('then', resumes, options),
    ...labelled('staged', listed(staged, options), options),
  ];
}

/** A plan for a data centre has a change for each of its nodes. */
function listed(changes: TopologyView['staged'], options: RenderOptions): readonly string[] {
  return fewOf(
    changes.map((change) => [textOf(change)]),
    { ...options, paint: (_, text) => text },
  );
}

function textOf({ text }: { readonly text: string }): string {
  return cleanText(text);
}

function planLines(
  plan: PlanView,
  preview: PlanPreview | undefined,
  options: RenderOptions,
): readonly string[] {
  // A previewed plan has no id yet.
  if (preview !== undefined && preview.checks.length > 0) return [];
  return [
    ...planHead(plan, preview, options),
    ...(plan.waitsFor === ''
      ? []
      : labelled('waits', [`for ${cleanText(plan.waitsFor)}`], options)),
  ];
}

/** Renders a plan's id and progress: `plan  p-12  write-both  62% done  1.2 GiB moved`. */
export function planHead(
  plan: PlanView,
  preview: PlanPreview | undefined,
  { paint, width }: RenderOptions,
): readonly string[] {
  const { share, ...bytes } = progressOf(plan, preview);
  return flow(
    [
      `${'plan'.padEnd(LABEL)}${paint('bold', jobOf(plan))}`,
      plan.step,
      share === undefined ? '' : `${percent(share)} done`,
      bytes.movedBytes === 0 ? '' : `${movedText(bytes)} moved`,
      ...paceParts(bytes),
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
  return planProgress(plan, preview?.nodes.map(({ report }) => report) ?? []);
}

function previewLines(
  { plan }: TopologyView,
  preview: PlanPreview,
  { frame, renderOptions }: { readonly frame: PlanFrame; readonly renderOptions: RenderOptions },
): readonly string[] {
  const { nodes, namespaces, checks, freed, estimate } = preview;
  const isMeasured = plan?.progress?.leftMs !== undefined;
  return [
    ...labelled('moves', [movesText(preview)], renderOptions),
    ...labelled('takes', estimate && !isMeasured ? [estimateText(estimate)] : [], renderOptions),
    ...labelled('frees', freed ? [cleanText(freedText(freed))] : [], renderOptions),
    '',
    ...renderLongTable(
      {
        columns: nodeColumns(plan),
        rank: ({ holds, holdsAfter }) => Math.abs(holdsAfter - holds),
        first: 'the largest changes',
      },
      nodes,
      renderOptions,
    ),
    ...(namespaces === undefined ? [] : ['', ...planNamespaceLines(namespaces, renderOptions)]),
    ...(checks.length === 0 ? [] : ['', ...checkLines(checks, frame.checks, renderOptions)]),
  ];
}

function movesText(preview: PlanPreview): string {
  const { ranges, movingRanges } = preview;
  if (movingRanges === 0) return `nothing: all ${countOf(ranges, 'range')} keep their owners`;
  return `${movingRanges} of ${countOf(ranges, 'range')}, ${copiedText(preview)}`;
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
    rightColumn('LOAD', (node) => formatKnownSize(node.loadBytes)),
    rightColumn('HOLDS', ({ holds }) => formatShare(holds)),
    rightColumn('AFTER', ({ holdsAfter }) => formatShare(holdsAfter)),
    rightColumn('GETS', ({ gains }) => (gains === 0 ? UNKNOWN : formatShare(gains))),
    rightColumn('BYTES', ({ gains, gainsBytes }) =>
      gains + gainsBytes === 0 ? UNKNOWN : formatSize(gainsBytes),
    ),
    ...(plan === undefined || plan.step === 'prepare' ? [] : progressColumns(plan)),
    { ...rightColumn('DISK FREE', (node) => formatKnownSize(node.diskFreeBytes)), drop: 2 },
  ];
}

function progressColumns({ id }: PlanView): readonly Column<PlanNodeView>[] {
  const of = (node: PlanNodeView): PlanNodeView['report'] =>
    node.report?.plan === id ? node.report : undefined;
  return [
    rightColumn('MOVED', (node) => {
      const bytes = of(node)?.movedBytes ?? 0;
      return bytes === 0 ? UNKNOWN : formatSize(bytes);
    }),
    { title: 'WAITS FOR', cell: (node) => of(node)?.waitsFor ?? '', wide: true },
  ];
}

/**
 * Renders each check's result. A failed check that this strictness does not require is a warning.
 */
function checkLines(
  checks: readonly PlanCheck[],
  strictness: PlanChecks,
  options: RenderOptions,
): readonly string[] {
  const blockers = blockersOf(checks, strictness);
  return checks.flatMap((check, i) => {
    const role =
      check.passed && check.code === undefined ? 'ok' : blockers.includes(check) ? 'bad' : 'warn';
    const word = { ok: 'OK', bad: 'FAIL', warn: 'WARN' }[role];
    const head = `${(i === 0 ? 'checks' : '').padEnd(LABEL)}${options.paint(role, word)}${' '.repeat(6 - word.length)}`;
    return hanging(head, LABEL + 6, wrapText(cleanText(check.message), options.width - LABEL - 6));
  });
}

const LABEL = 9;

/** Wraps text with a hanging indent after a label. */
function labelled(
  label: string,
  texts: readonly string[],
  { width }: RenderOptions,
): readonly string[] {
  const lines = texts.flatMap((text) => wrapText(text, width - LABEL));
  return hanging(label.padEnd(LABEL), LABEL, lines);
}

function hanging(head: string, indent: number, lines: readonly string[]): readonly string[] {
  return lines.map((line, i) => `${i === 0 ? head : ' '.repeat(indent)}${line}`);
}

function nextLines(next: readonly string[], options: RenderOptions): readonly string[] {
  const lines = adviceLines(next, options);
  return lines.length === 0 ? [] : ['', ...lines];
}
