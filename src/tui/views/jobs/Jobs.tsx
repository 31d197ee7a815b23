import type { ReactNode } from 'react';
import type { EventView } from '../../../core/views/event-views.js';
import { formatSize } from '../../../stdx/size.js';
import { countOf, namesText, withoutLabel } from '../../../stdx/wording.js';
import { jobLine } from '../../../wording/job-progress.js';
import { allJobs, isRunning, jobRows, type JobRow } from '../../state/job-rows.js';
import { bodyArea } from '../../state/layout.js';
import { shownFacts } from '../../state/state.js';
import { Empty, Fitting } from '../../widgets/Boxes.js';
import { EventList } from '../../widgets/EventList.js';
import { Table } from '../../widgets/Table.js';
import { Text } from '../../widgets/Text.js';
import { Advice } from '../Advice.js';
import { listSelector, type StateProps, type ViewProps } from '../view.js';
import { jobColumns, jobMark } from './job-columns.js';
import { JobDetail, Warning, type DetailProps } from './JobDetail.js';
import { PlanDetail, StagedDetail } from './PlanDetail.js';
import { RepairDetail } from './RepairDetail.js';

/** A line above the table, and its titles. */
const HEAD_ROWS = 2;
/** Maximum job rows, leaving room for the selected job's details. */
const MAX_ROWS = 6;
/** Minimum rows for the details, including the rule. */
const MIN_DETAIL_ROWS = 4;

export const jobList = listSelector<JobRow>('jobs', (state) => {
  const { width, height, tall } = bodyArea(state);
  const rows = jobRows(state);
  const room = Math.min(tall ? 2 * MAX_ROWS : MAX_ROWS, height - HEAD_ROWS - MIN_DETAIL_ROWS);
  const visible = Math.min(room, rows.length);
  return { rows, columns: jobColumns({ rows, width }), idOf: ({ id }) => id, visible };
});

/** Shows jobs with their progress, rate, driver and blockers. */
export function Jobs({ state, tick }: ViewProps): ReactNode {
  const { current, table } = jobList(state);
  const rows = bodyArea(state).height - HEAD_ROWS - table.window.visible;
  return (
    <>
      <Summary state={state} tick={tick} />
      {current === undefined ? (
        <NoJobs state={state} />
      ) : (
        <>
          <Table {...table} mark={jobMark} />
          <Detail state={state} row={current} rows={rows} />
        </>
      )}
    </>
  );
}

function Detail(props: DetailProps): ReactNode {
  const { of } = props.row;
  switch (of.kind) {
    case 'plan':
      return <PlanDetail {...props} plan={of.plan} />;
    case 'staged':
      return <StagedDetail {...props} />;
    case 'job':
      if (of.repair) return <RepairDetail {...props} job={of.repair} />;
      return (
        <JobDetail {...props} command={`kv job show ${of.job.job}`}>
          <Text> {jobLine({ ...of.job, about: '', problem: '' })}</Text>
          <Warning state={props.state} text={of.job.problem || undefined} />
        </JobDetail>
      );
  }
}

/** Summarises running jobs, their total rate and nodes that did not report. */
function Summary({ state, tick: { status } }: ViewProps): ReactNode {
  const facts = shownFacts(state);
  const { plan, staged, nodes } = status;
  const rows = allJobs(facts);
  const running = rows.filter(isRunning);
  const jobs = running.flatMap(({ of }) => (of.kind === 'job' ? of.job : []));
  const snapshots = jobs.filter(({ kind }) => kind === 'snapshot').length;
  const others = jobs.length - snapshots;
  const rates = running.flatMap(({ rate }) => rate ?? []);
  const silent = nodes
    .filter(({ name, report }) => !report || Boolean(facts.jobs.byNode.get(name)?.problem))
    .map(({ name }) => name);
  // The status has no finished plans, and their history is hidden when there are rows.
  const last = running.length === 0 && rows.length > 0 && pastEvents(facts.events).at(-1);
  return (
    <Fitting>
      {running.length === 0 && <Text role="ok">no jobs running</Text>}
      {plan && (
        <Text role={plan.paused ? 'warn' : 'info'}>
          {plan.paused ? 'the plan is paused' : 'a plan is running'}
        </Text>
      )}
      {staged.length > 0 && (
        <Text role="warn">
          {staged.length === 1 ? 'a change is' : `${staged.length} changes are`} staged
        </Text>
      )}
      {others > 0 && <Text role="info">{countOf(others, plan ? 'other job' : 'job')} running</Text>}
      {snapshots > 0 && <Text role="info">{countOf(snapshots, 'snapshot')} open</Text>}
      {silent.length > 0 && (
        <Text role="dim">no job status from {namesText(silent, { max: 4 })}</Text>
      )}
      {rates.length > 0 && <Text>{formatSize(rates.reduce((a, b) => a + b))}/s moved</Text>}
      {last && <Text role="dim">{withoutLabel(last.message)}</Text>}
    </Fitting>
  );
}

/** Suggests a command, and lists the events of past plans. */
function NoJobs({ state }: StateProps): ReactNode {
  if (state.places.jobs.filter !== '') return <Empty>no job matches the filter</Empty>;
  const { width, height } = bodyArea(state);
  const past = pastEvents(shownFacts(state).events);
  return (
    <>
      <Empty>no plans, repairs, backups or other jobs</Empty>
      <Advice state={state} command="kv repair --dry-run" />
      {past.length > 0 && (
        <EventList title="history" events={past} rows={height - 6} width={width} />
      )}
    </>
  );
}

/** Returns plan events, deduplicated across nodes. */
function pastEvents(events: readonly EventView[]): readonly EventView[] {
  const first = new Map<string, EventView>();
  for (const event of events) {
    const isOfPlan = event.kind === 'metadata' && event.reason === 'plan';
    if (isOfPlan && !first.has(event.message)) first.set(event.message, event);
  }
  return [...first.values()];
}
