import {
  repairProblem,
  repairRestarts,
  repairSlowness,
  repairState,
  repairStep,
} from '../../wording/repair-text.js';
import type { RepairJobView, RepairPlanView } from '../../core/repair/repair-views.js';
import { wrapText } from '../../host/text-width.js';
import { compareNames } from '../../stdx/compare-names.js';
import { formatDuration } from '../../stdx/duration.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { countOf, namesText } from '../../stdx/wording.js';
import type { Role } from '../output/colour.js';
import { document, flow } from '../output/lines.js';
import { isTooLong } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import { silentText, type KnownRepairs } from './known-repairs.js';

/** A repair plan, plus the live owners that cannot take part and why. */
export interface ShownRepairPlan extends RepairPlanView {
  readonly idle?: readonly { readonly node: string; readonly why: string }[];
}

/** Renders the scope of a repair and anything that prevents a full repair. */
export function renderRepairPlan(
  plan: ShownRepairPlan,
  scope: string,
  options: RenderOptions,
): string {
  const { ranges, slots, owners, bytesPerSecond } = plan;
  if (ranges === 0) return document([`Plan  ${scope}: no ranges, nothing to repair`]);
  return document([
    ...flow(
      [
        `Plan  ${cleanText(scope)}: ${countOf(ranges, 'range')}, ${countOf(slots, 'slot')}`,
        `at most ${formatSize(bytesPerSecond)}/s`,
      ],
      options.width,
    ),
    ...wrapText(
      `owners ${isTooLong(owners.length, options) ? countOf(owners.length, 'node') : owners.map(({ node, ranges: of }) => `${cleanText(node)} ${of}`).join(', ')}`,
      options.width - 6,
    ).map((line) => `      ${line}`),
    ...blockers(plan).flatMap((text) => marked(text, options)),
  ]);
}

/** Lists the reasons that some ranges cannot be repaired across all their owners. */
export function blockers({
  owners,
  partial,
  blocked,
  idle = [],
}: ShownRepairPlan): readonly string[] {
  const away = owners.filter(({ alive }) => !alive).map(({ node }) => cleanText(node));
  const names = `${namesText(away.sort(compareNames))} ${away.length === 1 ? 'is' : 'are'} unavailable`;
  const rest = partial - blocked;
  return [
    ...(rest > 0 ? [`${names}: ${countOf(rest, 'range')} compared between live owners only`] : []),
    ...(blocked > 0
      ? [`${names}: ${countOf(blocked, 'range')} cannot be compared: too few live owners`]
      : []),
    ...idle.map(
      ({ node, why }) =>
        `${cleanText(node)} is excluded (${cleanText(why)}): its ranges are compared between the other owners`,
    ),
  ];
}

/** Renders a repair's progress and anything blocking it. */
export function renderRepairJob(job: RepairJobView, options: RenderOptions): string {
  const { paint, width } = options;
  const { ranges, done, repaired, partial, failed } = job;
  const head = `${job.id}  ${paint(ROLES[job.state], repairState(job))}  ${formatDuration(job.tookMs)}`;
  return document([
    ...flow(
      [head, `${done} of ${countOf(ranges, 'range')}`, `driven by ${cleanText(job.node)}`],
      width,
    ),
    ...wrapText(
      `${cleanText(job.scope)}: ${done - repaired - failed} in sync, ${repaired} repaired, ${failed} failed; ${partial} partial${awayText(job)}`,
      width - 2,
    ).map((line) => `  ${line}`),
    `  moved ${countOf(job.sent, 'record')}, ${formatSize(job.sentBytes)}; removed ${countOf(job.dropped, 'dead record', 'dead records')}`,
    ...(job.state === 'running' && job.step !== '' ? [`  now ${cleanText(repairStep(job))}`] : []),
    ...slowTexts(job),
    ...restartTexts(job),
    ...stuckTexts(job).flatMap((text) => marked(text, options)),
  ]);
}

/**
 * Renders one row per repair, newest first. If there are none, also names the nodes that did not
 * respond.
 */
export function renderRepairJobs({ found, missing }: KnownRepairs, options: RenderOptions): string {
  const jobs = found.map(({ job }) => job);
  if (jobs.length === 0 && missing.length > 0)
    return document([cleanText(`no repair found; ${silentText(missing)}`)]);
  if (jobs.length === 0)
    return document(['no repairs requested (nodes repair automatically in the background)']);
  return document([...renderTable(COLUMNS, jobs, options)]);
}

/** Explains why a repair is stalled or has failed. */
function stuckTexts(job: RepairJobView): readonly string[] {
  return cleaned(repairProblem(job));
}

/** Explains why a repair is running slowly. */
function slowTexts(job: RepairJobView): readonly string[] {
  return cleaned(repairSlowness(job)).map((text) => `  ${text}`);
}

function restartTexts(job: RepairJobView): readonly string[] {
  const { resumedAtMs } = job;
  const at =
    resumedAtMs === undefined
      ? ''
      : ` at ${new Date(resumedAtMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  return cleaned(repairRestarts(job, at)).map((text) => `  ${text}`);
}

function cleaned(text: string | undefined): readonly string[] {
  return text === undefined ? [] : [cleanText(text)];
}

const ROLES: Readonly<Record<RepairJobView['state'], Role>> = {
  running: 'dim',
  done: 'ok',
  failed: 'bad',
  cancelled: 'warn',
  interrupted: 'bad',
};

const COLUMNS: readonly Column<RepairJobView>[] = [
  { title: 'REPAIR', cell: ({ id }) => id },
  { title: 'STATE', cell: repairState, role: ({ state }) => ROLES[state] },
  { title: 'ON', cell: ({ node }) => node },
  // Truncated but never dropped, because the scope distinguishes repairs.
  { title: 'SCOPE', cell: ({ scope }) => cleanText(scope) },
  { title: 'RANGES', align: 'right', cell: ({ done, ranges }) => `${done}/${ranges}` },
  { title: 'DIFFERED', align: 'right', cell: ({ repaired }) => String(repaired), drop: 4 },
  { title: 'PARTIAL', align: 'right', cell: ({ partial }) => String(partial), drop: 3 },
  { title: 'FAILED', align: 'right', cell: ({ failed }) => String(failed) },
  { title: 'MOVED', align: 'right', cell: ({ sentBytes }) => formatSize(sentBytes), drop: 2 },
  { title: 'TOOK', align: 'right', cell: ({ tookMs }) => formatDuration(tookMs) },
  { title: 'RESTARTS', align: 'right', cell: ({ restarts }) => String(restarts), wide: true },
  { title: 'STEP', cell: ({ step }) => step || UNKNOWN, wide: true },
  { title: 'PROBLEM', cell: ({ problem }) => cleanText(problem) || UNKNOWN, wide: true },
];

function awayText({ away, partial }: RepairJobView): string {
  if (away.length === 0) return '';
  const names = cleanText(namesText(away.toSorted(compareNames)));
  return partial > 0 ? ` (without ${names})` : `; ${names} unavailable`;
}

function marked(text: string, { paint, width }: RenderOptions): readonly string[] {
  const [first, ...rest] = wrapText(text, width - 4);
  return [`  ${paint('warn', '!')} ${first ?? ''}`, ...rest.map((line) => `    ${line}`)];
}
