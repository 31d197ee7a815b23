import type { ReactNode } from 'react';
import type { RepairJobView } from '../../../core/repair/repair-views.js';
import { formatDuration } from '../../../stdx/duration.js';
import { formatCount as count } from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { namesText } from '../../../stdx/wording.js';
import {
  repairProblem,
  repairRestarts,
  repairSlowness,
  repairStep,
} from '../../../wording/repair-text.js';
import { formatClock } from '../../text/format.js';
import { Line } from '../../widgets/Boxes.js';
import { Text } from '../../widgets/Text.js';
import { JobDetail, Rate, Warning, type DetailProps } from './JobDetail.js';

/** Shows a repair's current step, progress and problems. */
export function RepairDetail({
  job,
  ...props
}: DetailProps & { readonly job: RepairJobView }): ReactNode {
  const { state, row } = props;
  const { done, repaired, failed, away, resumedAtMs } = job;
  const isRunning = job.state === 'running';
  const restarts = repairRestarts(
    job,
    resumedAtMs === undefined ? '' : ` at ${formatClock(resumedAtMs)}`,
  );
  return (
    <JobDetail {...props} command={`kv job ${isRunning ? 'watch' : 'show'} ${job.id}`}>
      {isRunning && job.step !== '' && <Line>now {repairStep(job)}</Line>}
      <Warning state={state} text={repairProblem(job)} role={isRunning ? 'warn' : 'bad'} />
      <Line>
        {count(done)}/{count(job.ranges)} ranges: {count(done - repaired - failed)} in sync,{' '}
        {count(repaired)} repaired,{' '}
        <Text role={failed > 0 ? 'bad' : undefined}>{count(failed)} failed</Text>;{' '}
        {count(job.partial)} partial
        {away.length > 0 && ` (without ${namesText(away)})`}
      </Line>
      <Line>
        moved {count(job.sent)} records, {formatSize(job.sentBytes)}; removed {count(job.dropped)}{' '}
        dead records
        {row.rate !== undefined && <Text role="info">{`   ${formatSize(row.rate)}/s now`}</Text>}
      </Line>
      <Warning state={state} text={repairSlowness(job)} />
      <Line role="dim">
        {`driven by ${job.node}   started ${formatClock(job.startedAtMs)}, ran for ${formatDuration(job.tookMs)}`}
      </Line>
      {restarts !== undefined && <Line role="dim">{restarts}</Line>}
      {isRunning && <Rate state={state} id={job.id} />}
    </JobDetail>
  );
}
