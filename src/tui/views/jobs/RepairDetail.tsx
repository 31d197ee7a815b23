import {
  repairProblem,
  repairRestarts,
  repairSlowness,
  repairStep,
} from '../../../wording/repair-text.js';
import type { RepairJobView } from '../../../core/repair/repair-views.js';
import { formatDuration } from '../../../stdx/duration.js';
import { formatCount } from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { namesText } from '../../../stdx/wording.js';
import { formatClock } from '../../text/format.js';
import { clean, span, type Line } from '../../text/span.js';
import { warningLines, type Detail, type DetailRoom } from './JobDetail.js';

/** Shows a repair's current step, progress and problems. */
export function repairDetail(
  job: RepairJobView,
  rate: number | undefined,
  room: DetailRoom,
): Detail {
  const { id, state, node } = job;
  const isRunning = state === 'running';
  const at = job.resumedAtMs === undefined ? '' : ` at ${formatClock(job.resumedAtMs)}`;
  return {
    facts: [
      ...(isRunning && job.step !== '' ? [[span(` now ${clean(repairStep(job))}`)] as Line] : []),
      ...warningLines(repairProblem(job), isRunning ? 'warn' : 'bad', room),
      [
        span(
          ` ${count(job.done)}/${count(job.ranges)} ranges: ${count(job.done - job.repaired - job.failed)} in sync, ${count(job.repaired)} repaired, `,
        ),
        span(`${count(job.failed)} failed`, job.failed > 0 ? 'bad' : undefined),
        span(`; ${count(job.partial)} partial${awayText(job)}`),
      ],
      [
        span(
          ` moved ${count(job.sent)} records, ${formatSize(job.sentBytes)}; removed ${count(job.dropped)} dead records`,
        ),
        ...(rate === undefined ? [] : [span(`   ${formatSize(rate)}/s now`, 'info')]),
      ],
      ...warningLines(repairSlowness(job), 'warn', room),
      [
        span(
          ` driven by ${clean(node)}   started ${formatClock(job.startedAtMs)}, ran for ${formatDuration(job.tookMs)}`,
          'dim',
        ),
      ],
      ...note(repairRestarts(job, at)),
    ],
    table: () => [],
    command: `kv repair ${isRunning ? 'watch' : 'status'} ${clean(id)}`,
  };
}

const count = formatCount;

function awayText({ away }: RepairJobView): string {
  return away.length === 0 ? '' : ` (without ${clean(namesText(away))})`;
}

function note(text: string | undefined): readonly Line[] {
  return text === undefined ? [] : [[span(` ${clean(text)}`, 'dim')]];
}
