import { expect, it } from 'vitest';
import { PACE, type BUDGET, type WorkClass } from '../../../src/core/pace-limits.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { pause } from '../../../src/env/pause.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import { eachTurn } from '../../../src/host/turn.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import { ClientLoadMonitor } from '../../../src/pacing/client-load-monitor.js';
import { Pacer } from '../../../src/pacing/pacer.js';
import { UpkeepPacer } from '../../../src/pacing/upkeep-pacer.js';
import { WorkScheduler } from '../../../src/pacing/work-scheduler.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';

const START = {
  /** Per second. */
  requests: 0,
  deletes: 0,
  /** The clients' typical delay without work, and what work that took all the time would add. */
  delayMs: 1,
  workDelayMs: 8,
  /** The part of the requests that come near the target. */
  slow: 0,
  isStreaming: false,
  isPurging: false,
  favour: 'balanced' as keyof typeof BUDGET.favour,
};

/** Each phase keeps the load of the one before, except for what it names. */
const SCRIPT: readonly (readonly [seconds: number, title: string, Partial<typeof START>])[] = [
  [1, 'No clients, so no budget.', {}],
  [3, 'Clients arrive. The node learns their delays without work.', { requests: 400 }],
  [6, 'Streaming and a scrub start, and delay the clients.', { isStreaming: true }],
  [1, 'A brief stall makes 5 % of the requests slow.', { slow: 0.05 }],
  [4, 'The stall is over.', { slow: 0 }],
  [3, 'The load quadruples.', { requests: 1_600 }],
  [3, 'The operator favours the clients.', { requests: 400, favour: 'clients' }],
  [2, 'The operator favours the work.', { favour: 'work' }],
  [
    3,
    'Balanced again. A purge starts on a backlog that does not grow.',
    { favour: 'balanced', isPurging: true },
  ],
  [8, 'Deletes outrun the purge.', { deletes: 5_000 }],
  [8, 'The deletes stop.', { deletes: 0 }],
  [
    4,
    'The purge ends. The disk turns slow, whatever the work does.',
    { isPurging: false, delayMs: 12 },
  ],
  [2, 'Few clients are left.', { requests: 40 }],
  [9, 'They return. A pause shows that the work is not to blame.', { requests: 400 }],
];

const REQUEST_MS = 0.25;
const STEP_MS = 10;
/** A step of the purge also waits for the other replicas. */
const PURGE_WAIT_MS = 400;
/** The wall clock allows a pause 52 s after the start. */
const WALL_START_MS = 8_000;
const TICKS = 10;

/** A node with the real monitor, scheduler, pacers and write gate, and modelled clients. */
function startNode() {
  const time = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', time);
  const node = { load: START, sinceMs: 0, servedBefore: 0, workMs: 0, freeAtMs: 0, deleted: 0 };
  const served = (): number =>
    node.servedBefore + (node.load.requests * (time.nowMs() - node.sinceMs)) / 1000;
  const busyMs = (): number => node.workMs + served() * REQUEST_MS;
  const totals = () => ({
    atMs: clock.monotonicMs(),
    served: served(),
    withoutFeeds: served(),
    busyMs: busyMs(),
    workMs: background.usedMs,
  });
  const background: WorkScheduler = new WorkScheduler({
    clock,
    meter: new LatencyMeter(clock),
    facts: { loopBusyMs: busyMs },
    budget: () => monitor.budget(),
    targetMs: () => monitor.targetMs(),
  });
  let sampled = totals();
  const monitor: ClientLoadMonitor = new ClientLoadMonitor({
    clock: { monotonicMs: () => clock.monotonicMs(), wallMs: () => WALL_START_MS + time.nowMs() },
    tasks: new TaskGroup(clock),
    totals,
    delays: () => {
      const last = sampled;
      sampled = totals();
      const workShare = (sampled.workMs - last.workMs) / (sampled.atMs - last.atMs);
      const { delayMs, workDelayMs, slow } = node.load;
      const count = sampled.served - last.served;
      return {
        typicalMs: { thread: delayMs + workDelayMs * workShare },
        count,
        slow: count * slow,
      };
    },
    hasPlan: () => false,
    settings: () => ({ ...DEFAULT_SETTINGS, chosen: { favour: node.load.favour } }),
  });
  const env = { clock, background };
  const purge = new UpkeepPacer(env, { added: () => node.deleted, ...PACE.purge });
  const stop = new AbortController();
  const repeat = async (pacer: Pacer, isDue: () => boolean, before?: () => Promise<void>) => {
    while (!stop.signal.aborted)
      if (!isDue()) await pause(clock, 250, stop.signal);
      else
        await pacer.work(stop.signal, async () => {
          await before?.();
          // Steps share one thread.
          node.freeAtMs = Math.max(node.freeAtMs, time.nowMs()) + STEP_MS;
          await pause(clock, node.freeAtMs - time.nowMs());
          node.workMs += STEP_MS;
          return { sizeBytes: 0 };
        });
  };
  const isStreaming = (): boolean => node.load.isStreaming;
  const working = Promise.all([
    repeat(new Pacer(env, { work: 'streaming' }), isStreaming),
    repeat(new Pacer(env, PACE.scrub), isStreaming),
    repeat(
      purge,
      () => node.load.isPurging,
      async () => {
        const records = purge.step(256);
        await pause(clock, PURGE_WAIT_MS);
        if (node.load.isPurging) purge.advance(records);
      },
    ),
  ]);
  const change = (load: Partial<typeof START>): void => {
    node.servedBefore = served();
    node.sinceMs = time.nowMs();
    node.load = { ...node.load, ...load };
    if (!node.load.isPurging) purge.caughtUp();
  };
  const runSecond = async (): Promise<readonly string[]> => {
    const { workMs, deleted } = node;
    for (let tick = 0; tick < TICKS; tick++) {
      const backlogs = background.writes.backlogsOf({ tombstone: true });
      for (let i = 0; i < node.load.deletes / TICKS; i++)
        if (background.writes.admit(backlogs, 1000 / TICKS) !== undefined) node.deleted += 1;
      await time.advance(1000 / TICKS);
      monitor.budget();
    }
    const { share, isLate, isPaused } = monitor.budget() ?? {};
    return [
      String(time.nowMs() / 1000),
      isPaused === true ? 'paused' : isLate === true ? 'late' : '-',
      share === undefined ? '-' : percent(share),
      ...SHOWN.map((work) => percent(background.shareOf(work))),
      percent((node.workMs - workMs) / 1000),
      String(purge.owed),
      purge.urgency.toFixed(3),
      String(purge.step(256)),
      String(node.deleted - deleted),
    ];
  };
  const end = (): Promise<unknown> => {
    stop.abort();
    return time.settle(working, 10_000);
  };
  return { change, runSecond, end };
}

const SHOWN: readonly WorkClass[] = ['streaming', 'scrub', 'repair'];
const TITLES = [
  'second',
  'state',
  'budget',
  ...SHOWN,
  'worked',
  'owed',
  'urgency',
  'step',
  'deletes',
];
const LEGEND = `The budget, the shares of three classes, and the time that all work took are percentages of the second.
The purge is of the class repair. Then come the records that it owes, its urgency, the records of its
next step, and the deletes that the node admitted.
`;

const percent = (share: number): string => (100 * share).toFixed(1);
const lineOf = (cells: readonly string[]): string => cells.map((one) => one.padStart(10)).join('');

// The pacing is frozen: see src/pacing/pacing.md before you accept a new transcript.
it('gives background work the recorded shares of each second of a scripted load', async () => {
  const { change, runSecond, end } = startNode();
  const lines = [LEGEND, lineOf(TITLES)];
  for (const [seconds, title, load] of SCRIPT) {
    change(load);
    lines.push(title);
    for (let second = 0; second < seconds; second++) lines.push(lineOf(await runSecond()));
  }
  await end();
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('golden/pacing.txt');
});
