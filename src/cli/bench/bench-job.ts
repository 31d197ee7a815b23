// The entry point of a process that generates load; see `BenchJobs`. It prints nothing, and runs
// until the command ends.
import { on } from 'node:events';
import { performance } from 'node:perf_hooks';
import { systemEnv } from '../../client/grpc/system-env.js';
import { asKvError } from '../../core/errors.js';
import { pause } from '../../env/pause.js';
import { SystemClock } from '../../host/system-clock.js';
import { connect } from '../connect.js';
import type { JobFailure } from '../restore/job-failure.js';
import { closedLoop, MAX_IN_FLIGHT, openLoop } from './loops.js';
import { Tally, type TallyData } from './tally.js';
import { Workload, type WorkloadSpec } from './workload.js';

/** The first message to a job. It holds the login, which must stay out of the arguments. */
export interface JobSetup {
  readonly connection: Parameters<typeof connect>[0];
  readonly spec: WorkloadSpec;
}

/** A load of all jobs together. */
export type Load = { readonly durationMs: number } & (
  | { readonly rate: number }
  | { readonly concurrency: number }
);

/** A job's results since its phase began. */
export interface JobReport {
  readonly tally: TallyData;
  readonly elapsedMs: number;
  /** The share of the time in which its event loop was busy. */
  readonly busy: number;
  readonly isDone: boolean;
}

const REPORT_MS = 500;
const PRELOAD = { inFlight: 64, bytes: 4 * 1024 ** 2 };
const MAX_IN_FLIGHT_BYTES = 256 * 1024 ** 2;

const messages = on(process, 'message');
process.on('disconnect', () => process.exit());
if (!process.connected) process.exit();
// These reach the whole process group, and the command decides what happens.
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => undefined);

const [{ connection, spec }] = (await messages.next()).value as [JobSetup];
const { worker = 0, workers = 1 } = spec;
// The command's own client reports the same warnings.
const client = connect({ ...connection, onWarning: () => undefined });
const workload = new Workload(client, spec, systemEnv().random);
const clock = new SystemClock();
const stopped = new AbortController();
const { signal } = stopped;

function send(message: JobReport | JobFailure): void {
  process.send?.(message, (error: Error | null) => error && process.exit());
}

async function preload(tally: Tally): Promise<void> {
  const length = Math.min(PRELOAD.inFlight, Math.ceil(PRELOAD.bytes / spec.valueBytes));
  const lanes = Array.from({ length }, async (_, lane) => {
    const first = worker + lane * workers;
    for (let key = first; key < spec.keys && !signal.aborted; key += length * workers) {
      await workload.preload(key);
      tally.succeeded += 1;
    }
  });
  await Promise.all(lanes);
}

async function generate(load: Load, tally: Tally): Promise<void> {
  const { kindOf, operate } = workload;
  const loop = { clock, signal, kindOf, durationMs: load.durationMs, tally: () => tally };
  if ('concurrency' in load)
    return closedLoop(
      { inFlight: Math.ceil((load.concurrency - worker) / workers), ...loop },
      operate,
    );
  // The jobs take turns, so that their operations do not arrive in bursts.
  const offsetMs = Math.min(load.durationMs, (1000 * worker) / load.rate);
  if (offsetMs > 0) await pause(clock, offsetMs, signal);
  const inFlight = Math.min(MAX_IN_FLIGHT, Math.ceil(MAX_IN_FLIGHT_BYTES / spec.valueBytes));
  const durationMs = load.durationMs - offsetMs;
  await openLoop({ ...loop, durationMs, inFlight, perSecond: load.rate / workers }, operate);
}

async function run(phase: Load | 'preload'): Promise<void> {
  const tally = new Tally();
  const startMs = performance.now();
  const before = performance.eventLoopUtilization();
  const report = (isDone: boolean): void => {
    const busy = performance.eventLoopUtilization(before).utilization;
    send({ tally: tally.toData(), elapsedMs: performance.now() - startMs, busy, isDone });
  };
  const timer = setInterval(report, REPORT_MS, false);
  try {
    await (phase === 'preload' ? preload(tally) : generate(phase, tally));
    report(true);
  } catch (error) {
    const { code, message, hints } = asKvError(error);
    send({ code, message: `cannot load the keys: ${message}`, hints });
  }
  clearInterval(timer);
}

for await (const [order] of messages as AsyncIterable<[Load | 'preload' | 'stop']>) {
  if (order === 'stop') stopped.abort();
  else void run(order);
}
