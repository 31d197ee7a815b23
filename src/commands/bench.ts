import { randomBytes } from 'node:crypto';
import type { Interfaces } from '@oclif/core';
import {
  checkFits,
  dropNamespace,
  freeSpace,
  promisesFresh,
  watchDisks,
} from '../cli/bench/bench-cluster.js';
import { BENCH_FLAGS } from '../cli/bench/bench-flags.js';
import type { JobSetup, Load } from '../cli/bench/bench-job.js';
import { BenchJobs, type PhaseResults } from '../cli/bench/bench-jobs.js';
import { benchReport, progressText } from '../cli/bench/bench-report.js';
import { runPhases } from '../cli/bench/phases.js';
import { MIXES } from '../cli/bench/workload.js';
import { ClientCommand, onReaderGone, type ConnectionFlags } from '../cli/client-command.js';
import { onStopSignals } from '../cli/dev/until-stopped.js';
import { EXIT, Interrupted } from '../cli/errors/exit-codes.js';
import { changeNamespace } from '../cli/namespace/change-namespace.js';
import { replicationIn } from '../cli/namespace/namespace-flags.js';
import { timeText } from '../cli/output/lines.js';
import { LiveText } from '../cli/output/live-text.js';
import { ReaderGone } from '../cli/output/output.js';
import { cleanText } from '../cli/output/show-key.js';
import type { KvClient } from '../client/client.js';
import { badUsage, KvError } from '../core/errors.js';
import { defaultLevelOf, levelRefusal } from '../core/mode-rules.js';
import type { DescribeView } from '../core/views/describe-views.js';
import { SystemClock } from '../host/system-clock.js';
import { formatElapsed } from '../stdx/figures.js';
import { formatSize } from '../stdx/size.js';
import { countOf, namesText } from '../stdx/wording.js';

type Settings = ReturnType<typeof settingsOf>;
type Report = ReturnType<typeof benchReport>;

const PREFIX = 'kv-bench.';
const DROP_ADVICE = 'try: kv help namespace drop';
/** A record's key, header and index entry, roughly. */
const RECORD_BYTES = 100;
/** The interval between lines of progress without a terminal. */
const LOG_MS = 10_000;

/** Measures a cluster under load, in a namespace that exists only for the run. */
export default class Bench extends ClientCommand {
  static override readonly summary = 'measure throughput and latency under load';

  static override readonly description = `Creates its own namespace, loads the keys, warms up, measures, and drops the namespace, also after Ctrl-C. It verifies what it reads. It touches no other data, but without --rate it saturates the cluster, which slows other clients. With --rate, latency counts from when an operation was due.

The default workload has five reads per write. The others are those of YCSB: a has 50% writes, b 5% and c none; d reads the latest of 5% inserts; e scans, with 5% inserts; f has 50% read-modify-writes.

Exits with 1 after a wrong read, 5 if --p99 is missed, and 75 if operations failed or never started.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --rate 500',
    '<%= config.bin %> <%= command.id %> --p99 10ms',
    '<%= config.bin %> <%= command.id %> --workload a --value-size 1KiB --concurrency 256 --jobs 4',
    '<%= config.bin %> <%= command.id %> --mode serial --rate 200 --p99 20ms --json',
  ];

  static override readonly flags = BENCH_FLAGS;

  protected override unreadExit: number = EXIT.unread;
  readonly #stop = new AbortController();
  readonly #clock = new SystemClock();
  /** Whether the run's namespace may exist. */
  #exists = false;

  async run(): Promise<void> {
    const settings = settingsOf((await this.parse(Bench)).flags);
    const described = await this.withClient(settings, (client) => client.describe());
    const { cluster, namespaces, valueBytesMax: max } = described;
    if (settings.valueBytes > max)
      throw badUsage(`--value-size: the cluster accepts at most ${formatSize(max)}`);
    const others = namespaces.map(({ name }) => name).filter((name) => name.startsWith(PREFIX));
    if (others.length > 0) {
      const message = `another benchmark is running or was killed; once it has ended, drop ${namesText(others)}`;
      this.warnOnce({ code: 'KV_BENCH_NAMESPACE', message });
      await this.note(DROP_ADVICE);
    }
    const client = await this.connect(settings, this.endpoints());
    this.#stopOnSignals(settings.name);
    let report: Report;
    let reason: unknown;
    try {
      report = await this.#measure(settings, await this.#prepare(settings, client, described));
      reason = this.#stop.signal.reason;
    } finally {
      this.#stop.abort();
      if (this.#exists) await this.#drop(settings, client, described);
      client.close();
    }
    if (reason instanceof KvError) this.warnOnce({ code: reason.code, message: reason.message });
    const stopped = reason instanceof KvError ? reason.row.exit : EXIT.interrupted;
    const left = this.#exists ? EXIT.unverified : undefined;
    await this.print({
      ...report,
      cluster,
      exit: report.exit ?? (reason === undefined ? left : stopped),
    });
  }

  #stopOnSignals(name: string): void {
    const unread = (): void => this.#stop.abort(new ReaderGone());
    // The launcher would exit at once, and leave the namespace behind.
    process.stderr.removeAllListeners('error').on('error', unread);
    this.#stop.signal.addEventListener('abort', onReaderGone(process.stdout.fd, unread));
    onStopSignals({
      withParent: true,
      stop: () => this.#stop.abort(new Interrupted('nothing was measured')),
      force: () => {
        if (this.#exists) this.#sayLeft(name, 'interrupted again');
        process.exit(EXIT.interrupted);
      },
    });
  }

  /** Creates the namespace, and watches the disks until the run stops. */
  async #prepare(settings: Settings, client: KvClient, described: DescribeView): Promise<JobSetup> {
    const { name, mode, home, level, keys, valueBytes, mix, jobs: workers } = settings;
    const replication =
      settings.replication === undefined
        ? undefined
        : replicationIn(settings.replication, described);
    const defaults = { defaultLevel: defaultLevelOf(mode), defaultTtlMs: undefined };
    const change = {
      action: 'create',
      namespace: { name, mode, home, replication, ...defaults },
    } as const;
    this.#exists = true;
    const created = await changeNamespace(client, () => change).catch((error: unknown) => {
      if (!(error instanceof KvError)) throw error;
      this.#exists = error.outcome !== 'not_applied';
      const message = `cannot create the benchmark's namespace: ${error.message}`;
      throw new KvError(error.code, message, { hints: error.hints, cause: error });
    });
    const { copies } = created.namespace;
    const free = await freeSpace(client);
    const stop = this.#stop;
    checkFits(keys * (valueBytes + RECORD_BYTES), copies, free);
    void watchDisks(free, () => freeSpace(client), { clock: this.#clock, stop });
    const replicas = Object.entries(copies).map(([dc, count]) => `${dc}=${count}`);
    await this.note(`namespace ${name}: ${mode}, ${level}, replicas ${replicas.join()}`);
    await this.note(
      `workload ${settings.workload}: ${Math.round(100 * mix.writeShare)}% writes, ${countOf(keys, 'key')} of ${formatSize(valueBytes)}, ${mix.distribution}`,
    );
    if (!described.opened)
      await this.note("this is the cluster's first write: nodes that join later need a rebalance");
    const routing = settings['endpoints-only'] ? 'any' : 'token';
    const dc =
      described.routerDc ?? described.nodes.find((one) => one.nodeId === described.nodeId)?.dc;
    const isFresh = promisesFresh(
      level,
      copies,
      routing === 'token' && described.routerDc === undefined,
    );
    const levels = { readLevel: level === 'any' ? 'one' : level, writeLevel: level };
    return {
      spec: { namespace: name, mode, keys, valueBytes, workers, isFresh, ...levels, ...mix },
      connection: {
        endpoints: await client.usableEndpoints(),
        dialTimeoutMs: settings['dial-timeout'],
        timeoutMs: settings.timeout,
        security: await this.security(),
        overrides: { routing, dc, rack: settings.rack, failFast: false, direct: settings.direct },
      },
    };
  }

  async #measure(schedule: Settings, setup: JobSetup): Promise<Report> {
    const { signal } = this.#stop;
    const jobs = new BenchJobs(setup, this.#clock, this.#stop);
    const live = new LiveText(this.quiet ? {} : process.stderr, (text) => this.output.note(text));
    const run = async (name: string, load: Load | 'preload'): Promise<PhaseResults> => {
      const line = (sum: PhaseResults): string => {
        const done =
          load === 'preload'
            ? `${sum.tally.succeeded} of ${countOf(schedule.keys, 'key')}`
            : `${formatElapsed(sum.elapsedMs)} of ${formatElapsed(load.durationMs)}`;
        return `${name}: ${done}  ${progressText(sum)}`.slice(0, this.noteOptions.width - 1);
      };
      let logAtMs = LOG_MS;
      const measured = await jobs.run(load, (sum) => {
        if (!live.paints && sum.elapsedMs < logAtMs) return;
        logAtMs = sum.elapsedMs + LOG_MS;
        const shown = live.paints ? live.show(line(sum)) : this.note(line(sum));
        shown.catch((error: unknown) => this.#stop.abort(error));
      });
      await live.end();
      if (!signal.aborted) await this.note(line(measured));
      return measured;
    };
    try {
      await run('loading', 'preload');
      const outcome = await runPhases(schedule, run, signal);
      const report = benchReport({
        ...outcome,
        schedule,
        spec: setup.spec,
        isComplete: !signal.aborted,
      });
      if (outcome.steps.length === 0 && report.exit === undefined) signal.throwIfAborted();
      await this.note('');
      return report;
    } finally {
      jobs.end();
    }
  }

  /** The endpoints may have failed during the run, so other nodes are tried too. */
  async #drop(
    settings: Settings,
    client: KvClient,
    { nodes, routerDc }: DescribeView,
  ): Promise<void> {
    const others = nodes.map((node) => ({ host: node.addressHost, port: node.clientPort }));
    const isHidden = settings['endpoints-only'] || routerDc !== undefined;
    const spare = await this.connect(settings, isHidden ? this.endpoints() : others);
    const failure = await dropNamespace(settings.name, [client, spare, spare]);
    spare.close();
    this.#exists = failure !== undefined;
    if (failure !== undefined) this.#sayLeft(settings.name, failure.message);
  }

  /** Prints even with --quiet, because the data stays until somebody drops it. */
  #sayLeft(name: string, why: string): void {
    const text = cleanText(`namespace ${name} may remain: ${why}`);
    process.stderr.write(`${text}\n${DROP_ADVICE}\n`);
  }
}

/** Adds the defaults, and a name that no other run has. @throws KvError */
function settingsOf(flags: Interfaces.InferredFlags<typeof BENCH_FLAGS> & ConnectionFlags) {
  const { mode, home, writes, duration = 30_000, warmup = 5_000 } = flags;
  const { consistency: level = defaultLevelOf(mode), 'value-size': valueBytes = 10_240 } = flags;
  const name = `${PREFIX}${timeText(Date.now()).replace(/[-:]/g, '')}.${randomBytes(3).toString('hex')}`;
  if (home !== undefined && mode !== 'serial') throw badUsage('--home needs --mode serial');
  const refusal = levelRefusal({ name: 'kv-bench', mode, home }, level);
  if (refusal !== undefined) throw refusal;
  const usual = MIXES[flags.workload];
  const writeShare = writes === undefined ? usual.writeShare : writes / 100;
  const mix = { ...usual, writeShare, distribution: flags.distribution ?? usual.distribution };
  return { ...flags, duration, warmup, level, valueBytes, name, mix };
}
