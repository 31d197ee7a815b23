import { KvError } from '../../core/errors.js';
import type { Random } from '../../env/random.js';
import { BankWorkload } from '../bank/bank-workload.js';
import { checkHistory } from '../check/check-history.js';
import { LevelWatch } from '../data-centres/level-watch.js';
import { CALLS_MS } from '../faults/aftermath.js';
import { destroysRecords } from '../faults/fault-parts.js';
import type { ScheduledFault } from '../faults/fault.js';
import { FaultInjector } from '../faults/injector.js';
import { dcOf } from '../faults/machine-list.js';
import { FeedWatch } from '../feed/feed-watch.js';
import { StoredKeys } from '../feed/stored-keys.js';
import { Scheduler } from '../scheduler.js';
import { SerialWorkload } from '../serial/serial-workload.js';
import { RedisWorkload } from '../redis/redis-workload.js';
import { SiblingsWorkload } from '../siblings/siblings-workload.js';
import type { SimCluster } from '../sim-cluster.js';
import type { SimProcess } from '../sim-process.js';
import { HotBursts } from '../traffic/hot-bursts.js';
import { RouterOperator } from '../traffic/router-operator.js';
import { trafficCounts } from '../traffic/traffic-counts.js';
import { unaryCaller } from '../traffic/unary-caller.js';
import { watchClocks } from '../workload/clock-watch.js';
import { KeySpace, pick } from '../workload/key-space.js';
import { HistoryRecorder } from '../workload/recorder.js';
import { SimClient } from '../workload/sim-client.js';
import { Buggifier } from './buggifier.js';
import { Churn } from './churn.js';
import { checkConvergence } from './convergence.js';
import { describeError } from './describe-error.js';
import { DirectWatch } from './direct-watch.js';
import { FailingRepairs } from './failing-repairs.js';
import { CallerOrderWatch } from './caller-order-watch.js';
import { Findings } from './findings.js';
import { hasForgetDrill } from './forget-drill.js';
import { FullDiskDrill } from './full-disk-drill.js';
import { HealDrill } from './heal-drill.js';
import { HintWatch } from './hint-watch.js';
import { checkIdle } from './idle-queues.js';
import { IndexWatch } from './index-watch.js';
import { KeyWatch } from './key-watch.js';
import { LateCopies } from './late-copies.js';
import { checkLeftovers } from './leftovers.js';
import { MetadataWatch } from './metadata-watch.js';
import type { ModeClient, ModeWorkload } from './mode-workload.js';
import { Monitor } from './monitor.js';
import { Operator } from './operator.js';
import { operationTally, type SimReport } from './report.js';
import { RingOperator } from './ring-operator.js';
import { EndedByGuard, RunGuard } from './run-guard.js';
import { clusterOf, diskMs, scheduleOf } from './set-up.js';
import type { SimHost, SimOptions } from './sim-options.js';
import { checkStuckClocks } from './stuck-clocks.js';
import { Supervisor } from './supervisor.js';
import { switchCompression, switchSettings } from './switches.js';
import { Timeline } from './timeline.js';
import { TreeWatch } from './tree-watch.js';
import { ViewReader } from './view-reader.js';
import { WatermarkWatch } from './watermark-watch.js';
import { chanceOf, type World } from './world.js';

const WORKLOADS = {
  serial: SerialWorkload,
  siblings: SiblingsWorkload,
  redis: RedisWorkload,
  bank: BankWorkload,
};

const MINUTE_MS = 60_000;
/** Mean time between a client's operations, per data centre: each adds as much work again. */
const THINK_MS = 500;
/** The calls that each client starts for a `calls` entry of the schedule. */
const CALLS_EACH = 10;
/** Time allowed for pending operations to finish after the workload stops. */
const LAST_RESPONSE_MS = 15_000;
/** With routers, every fourth client makes unary calls. */
const UNARY_EVERY = 4;
/** Virtual time between progress reports. */
const SLICE_MS = 5_000;

/**
 * Runs one seed: boots a cluster, runs the workload under faults, heals the cluster and checks the
 * rules.
 */
export async function simulate(options: SimOptions, host: SimHost): Promise<SimReport> {
  return await new Simulation(options, host).run();
}

function namespaceOf({ mode }: SimOptions): string {
  return mode === 'bank' ? 'serial' : (mode ?? 'default');
}

class Simulation {
  readonly #options: SimOptions;
  readonly #host: SimHost;
  readonly #scheduler: Scheduler;
  readonly #cluster: SimCluster;
  readonly #findings: Findings;
  readonly #guard: RunGuard;
  readonly #timeline: Timeline;
  readonly #buggifier: Buggifier;
  readonly #keys: KeySpace;
  readonly #recorder: HistoryRecorder;
  readonly #clients: SimClient[] = [];
  readonly #world: World;
  readonly #injector: FaultInjector;
  readonly #metadata: MetadataWatch;
  readonly #hashTrees: TreeWatch;
  readonly #indexes: IndexWatch;
  readonly #hints: HintWatch;
  readonly #watermarks: WatermarkWatch;
  readonly #repairs: FailingRepairs;
  readonly #lateCopies: LateCopies;
  readonly #monitor: Monitor;
  readonly #operator: Operator;
  readonly #ring: RingOperator;
  readonly #views: ViewReader;
  readonly #schedule: readonly ScheduledFault[];
  readonly #keyWatch: KeyWatch | undefined;
  readonly #levels: LevelWatch;
  readonly #modeClients: ModeClient[] = [];
  /** The processes of clients and routers. */
  readonly #processes = new Map<string, SimProcess>();
  readonly #storedKeys = new StoredKeys();
  #mode: ModeWorkload | undefined;
  #routers: RouterOperator | undefined;
  #feed: FeedWatch | undefined;

  constructor(options: SimOptions, host: SimHost) {
    const { seed, clients } = options;
    this.#options = options;
    this.#host = host;
    this.#scheduler = new Scheduler((run) =>
      host.turns(() => {
        this.#guard.check();
        return run();
      }),
    );
    const nowMs = (): number => this.#scheduler.nowMs();
    this.#findings = new Findings(nowMs);
    this.#guard = new RunGuard(this.#scheduler, this.#findings, host.takeDefects);
    this.#timeline = new Timeline(nowMs);
    this.#cluster = clusterOf(this.#scheduler, options);
    this.#buggifier = new Buggifier(chanceOf(seed, 'buggify'), chanceOf(seed, 'steps'));
    const processes = this.#processes;
    const cluster = this.#cluster;
    const clocks = watchClocks(cluster, processes);
    const supervisor = new Supervisor(cluster);
    this.#world = { cluster, supervisor, clocks, clients: processes, timeline: this.#timeline };
    const names = Array.from({ length: clients }, (_, i) => `c${i + 1}`);
    this.#keys = new KeySpace({ clients: names, registersEach: 3, hot: 4, mixed: 40 });
    this.#recorder = new HistoryRecorder(this.#scheduler, clocks, cluster.settings);
    this.#views = new ViewReader({
      world: this.#world,
      findings: this.#findings,
      random: chanceOf(seed, 'views'),
      codecs: host.codecs,
    });
    this.#injector = this.#newInjector();
    this.#metadata = new MetadataWatch(this.#findings, (process) =>
      this.#injector.isImpostor(process),
    );
    this.#hashTrees = new TreeWatch(this.#findings);
    this.#indexes = new IndexWatch(this.#findings);
    this.#hints = new HintWatch(this.#cluster, this.#findings);
    this.#repairs = new FailingRepairs(chanceOf(seed, 'repairs'));
    this.#lateCopies = new LateCopies(chanceOf(seed, 'late copies'));
    this.#watermarks = new WatermarkWatch({
      world: this.#world,
      findings: this.#findings,
      isWrongDisk: (one) => this.#injector.isWrongDisk(one),
      purged: (name, key) => {
        this.#lateCopies.purged(name, key);
      },
    });
    this.#monitor = new Monitor(this.#world, this.#findings, this.#clients);
    this.#operator = new Operator(cluster, chanceOf(seed, 'operator'));
    this.#schedule = scheduleOf(options, cluster.settings);
    this.#ring = new RingOperator(this.#world, chanceOf(seed, 'ring'), {
      findings: this.#findings,
      nodes: options.nodes,
      dcs: options.dcs ?? 1,
      hasRot: this.#schedule.some(destroysRecords),
    });
    this.#levels = this.#newLevelWatch();
    const { follow } = options;
    this.#keyWatch = follow === undefined ? undefined : new KeyWatch(follow, this.#timeline);
    this.#observe();
  }

  async run(): Promise<SimReport> {
    const options = this.#options;
    if (options.mode !== undefined)
      this.#mode = new WORKLOADS[options.mode]({
        world: this.#world,
        findings: this.#findings,
        options,
        schedule: this.#schedule,
        levels: this.#levels,
      });
    try {
      await this.#play();
    } catch (error) {
      if (this.#host.interrupted?.() === true) throw error;
      if (!(error instanceof EndedByGuard)) this.#findings.add('assertion', describeError(error));
    }
    this.#guard.noteDefects();
    const checked = checkHistory(this.#recorder.operations(), options.dcs);
    for (const violation of checked.violations) this.#findings.take(violation);
    const ofMode = this.#mode?.check();
    return { ...this.#report(checked.linearized), ...ofMode };
  }

  async #play(): Promise<void> {
    const { seed, nodes, minutes, compression = false } = this.#options;
    await this.#cluster.boot(nodes);
    const hasDrill = hasForgetDrill(this.#options);
    if (hasDrill) await this.#ring.beginDrill();
    this.#cluster.buggify = this.#buggifier.decide;
    if ((this.#options.routers ?? 0) > 0) await this.#bootRouters();
    for (let i = 1; i <= this.#options.clients; i++) {
      const client = this.#addClient(`c${i}`, i);
      if (this.#mode === undefined) client.start();
    }
    if (this.#mode !== undefined) await this.#mode.start([...this.#modeClients]);
    if (this.#options.feed === true) await this.#startFeed();
    this.#injector.schedule(this.#schedule);
    this.#monitor.start(this.#schedule);
    this.#levels.availability.hasDelays = this.#buggifier.delaysTransactions();
    this.#levels.availability.start(this.#schedule);
    // The operator drops voters, and the drill leaves none to spare.
    if (!hasDrill) this.#operator.start();
    if (this.#options.ringChanges === true) this.#ring.start(namespaceOf(this.#options));
    if (this.#options.faults !== 'none') this.#routers?.startFaults();
    const bursts = this.#options.hotKeys === true ? this.#startBursts() : undefined;
    const healing = this.#options.heal === true ? this.#startHealing() : undefined;
    const churn = this.#options.churn === true ? this.#startChurn() : undefined;
    if (compression) switchCompression(this.#cluster, chanceOf(seed, 'codec'), minutes * MINUTE_MS);
    if (this.#options.settings === true)
      switchSettings(this.#cluster, chanceOf(seed, 'switches'), minutes * MINUTE_MS);
    await this.#work(minutes * MINUTE_MS);
    bursts?.stop();
    churn?.stop();
    this.#routers?.stop();
    this.#operator.stop();
    this.#ring.stop();
    for (const client of this.#clients) client.stop();
    this.#mode?.stop();
    this.#levels.availability.stop();
    this.#injector.healAll();
    this.#repairs.stop();
    await this.#awaitResponses();
    await healing?.finish();
    await this.#ring.finish();
    const auditor = this.#addClient('auditor');
    const modeAuditor = this.#modeClients[this.#modeClients.length - 1]!;
    const keys = this.#mode === undefined ? this.#keys.all().map(({ name }) => name) : [];
    if (this.#options.settings !== true) await churn?.finalCheck();
    keys.push(...(churn?.keys() ?? []));
    await checkConvergence(this.#world, auditor, { keys, findings: this.#findings });
    await checkStuckClocks(this.#world, this.#findings);
    if (this.#options.fullDisks === true) {
      await new FullDiskDrill(this.#world, chanceOf(seed, 'full disks'), this.#findings).run();
      await checkConvergence(this.#world, auditor, { keys, findings: this.#findings });
    }
    if (this.#mode !== undefined) await this.#mode.audit(modeAuditor);
    await this.#feed?.finalCheck(modeAuditor.client);
    if (this.#options.ringChanges === true) await checkLeftovers(this.#world, this.#findings);
    await this.#hints.finalCheck();
    await checkIdle(this.#world, this.#findings);
    await this.#hashTrees.finalCheck(this.#world);
    this.#indexes.finalCheck(this.#world);
    for (const name of this.#operator.forgottenBy())
      this.#findings.add('waits-for-ever', `${name} never responded to a metadata change`);
    this.#monitor.stop();
  }

  async #bootRouters(): Promise<void> {
    const { seed, routers: count = 0 } = this.#options;
    this.#routers = new RouterOperator({
      world: this.#world,
      random: chanceOf(seed, 'routers'),
      count,
      launched: (process) => this.#processes.set(process.name, process),
    });
    await this.#routers.boot();
  }

  async #startFeed(): Promise<void> {
    this.#feed = new FeedWatch({
      world: this.#world,
      findings: this.#findings,
      random: chanceOf(this.#options.seed, 'feed'),
      namespace: namespaceOf(this.#options),
      storedKeys: this.#storedKeys,
    });
    await this.#feed.start();
  }

  #startChurn(): Churn {
    const { seed, clients, faults } = this.#options;
    const churn = new Churn({
      world: this.#world,
      findings: this.#findings,
      random: chanceOf(seed, 'churn'),
      client: this.#addClient(`c${clients + 1}`),
    });
    churn.start(faults === 'none' && this.#options.settings !== true);
    return churn;
  }

  #startHealing(): HealDrill {
    const drill = new HealDrill({
      world: this.#world,
      random: chanceOf(this.#options.seed, 'healing'),
      findings: this.#findings,
      ring: this.#ring,
      schedule: this.#schedule,
    });
    drill.start(this.#options.minutes * MINUTE_MS);
    return drill;
  }

  #startBursts(): HotBursts {
    const { seed, minutes } = this.#options;
    const bursts = new HotBursts({
      world: this.#world,
      random: chanceOf(seed, 'bursts'),
      keys: this.#keys,
      clients: [...this.#clients],
    });
    bursts.start(this.#schedule, minutes);
    return bursts;
  }

  #newInjector(): FaultInjector {
    const { seed } = this.#options;
    const disk = chanceOf(seed, 'disk');
    const calls = chanceOf(seed, 'calls');
    return new FaultInjector(this.#world, chanceOf(seed, 'faults'), {
      diskMs: (step) => diskMs(disk, step),
      join: () => this.#ring.joinNow(),
      status: () => this.#views.read(),
      calls: () => this.#mode === undefined && this.#startCalls(calls),
      onInjected: (fault) => this.#feed?.causes.add(fault),
    });
  }

  #startCalls(random: Random): boolean {
    const keys = this.#keys.all().filter((key) => key.class === 'mixed');
    for (const client of this.#clients)
      for (let i = 0; i < CALLS_EACH; i++)
        this.#scheduler.after(random.nextFloat() * CALLS_MS, () =>
          client.startOn(pick(keys, random), { mayWrite: true }),
        );
    return true;
  }

  #newLevelWatch(): LevelWatch {
    const { dcs = 1 } = this.#options;
    return new LevelWatch({
      world: this.#world,
      findings: this.#findings,
      dcs,
      isWrongDisk: (disk) => this.#injector.isWrongDisk(disk),
    });
  }

  async #work(durationMs: number): Promise<void> {
    for (let passedMs = 0; passedMs < durationMs; passedMs += SLICE_MS) {
      await this.#scheduler.advance(Math.min(SLICE_MS, durationMs - passedMs));
      await this.#host.onProgress?.(passedMs, durationMs);
    }
  }

  async #awaitResponses(): Promise<void> {
    const silent = (): boolean => this.#clients.every((client) => client.open() === undefined);
    if (await this.#scheduler.reached(silent, LAST_RESPONSE_MS)) return;
    for (const client of this.#clients) {
      const open = client.open();
      if (open === undefined) continue;
      const message = `${client.name} never got a result for its ${open.kind} of ${open.key}`;
      this.#findings.add('waits-for-ever', message, { key: open.key, operations: [open.id] });
    }
  }

  #addClient(name: string, number = 1): SimClient {
    const { dcs = 1, hotKeys = false } = this.#options;
    const endpoints = this.#routers?.endpointsOf(number);
    const isUnary = endpoints !== undefined && number % UNARY_EVERY === 0;
    const { client, process } = this.#cluster.client(name, {
      ...(endpoints && { endpoints }),
      dc: dcs === 1 ? undefined : dcOf(name, dcs),
      onRequest: (request, node) => {
        this.#levels.sent(name, request, node);
        simClient.onRequest(request);
        if (!simClient.diesAt(request)) return order.sent(request) ?? direct.sent(request);
        direct.forget(request);
        return 'lost';
      },
    });
    const direct = new DirectWatch(process, this.#findings);
    const order = new CallerOrderWatch(name, this.#world, this.#findings);
    const simClient = new SimClient({
      name,
      client: isUnary ? unaryCaller(this.#cluster, process) : client,
      isUnary,
      caches: hotKeys,
      shortBytes: this.#options.compression === true ? 2_000 : undefined,
      process,
      keys: this.#keys,
      recorder: this.#recorder,
      random: chanceOf(this.#options.seed, `client ${name}`),
      thinkMs: THINK_MS * dcs,
      dcs,
      onEnd: (operation) => this.#levels.ended(operation),
    });
    if (endpoints !== undefined) this.#levels.availability.exempt.add(name);
    this.#clients.push(simClient);
    this.#modeClients.push({ name, client, process });
    this.#processes.set(name, process);
    return simClient;
  }

  #observe(): void {
    this.#cluster.observer = {
      launched: (run, env) => {
        this.#monitor.touched(run);
        this.#timeline.add(run.machine.name, 'starts');
        const voting = this.#metadata.watchVotes(run, env.transport);
        const transport = this.#repairs.watch(this.#lateCopies.watch(run, voting));
        // Use a new release on each restart, so that the node has a metadata change to propose.
        // Healing, though, needs one release and known free space.
        const { heal = false } = this.#options;
        if (heal) run.machine.disk.setDefaultFreeBytes(1024 ** 4);
        const starts = heal ? 0 : this.#world.supervisor.starts();
        const release = starts === 0 ? env.facts.release : `0.0.0-start${starts}`;
        const nodeEnv = { ...env, transport, facts: { ...env.facts, release } };
        const noted = this.#options.feed === true ? this.#storedKeys.watch(nodeEnv) : nodeEnv;
        const watched = this.#watermarks.watch(run, this.#hints.watch(run, noted));
        return this.#keyWatch?.watch(run, watched) ?? watched;
      },
      up: (run) => {
        this.#monitor.touched(run);
        const { length } = run.node.admin.describe().nodes;
        this.#timeline.add(run.machine.name, `is up, cluster size ${length}`);
        this.#metadata.follow(run);
        this.#hashTrees.follow(run);
        this.#indexes.follow(run);
        this.#watermarks.follow(run);
      },
      failed: (run, error) => {
        this.#monitor.touched(run);
        this.#timeline.add(run.machine.name, `exits: ${error.message}`);
        // Refusals and disk problems have error codes. Any other error is a bug, even if the next
        // start succeeds.
        if (!(error instanceof KvError)) this.#findings.add('assertion', describeError(error));
        this.#world.supervisor.failed(run, error);
      },
    };
  }

  #report(linearized: SimReport['linearized']): SimReport {
    const { seed, nodes, hosts, racks, dcs, clients, minutes } = this.#options;
    const history = this.#recorder.operations();
    return {
      seed,
      nodes,
      hosts,
      racks,
      dcs,
      clients,
      minutes,
      graceMs: this.#cluster.settings.graceMs,
      virtualMs: this.#scheduler.nowMs(),
      events: this.#scheduler.executed(),
      traceHash: this.#scheduler.trace.hash(),
      operations: operationTally(history),
      faults: Object.fromEntries(this.#injector.injected()),
      schedule: this.#schedule,
      buggified: Object.fromEntries(this.#buggifier.taken()),
      traffic: this.#cluster.network.traffic(),
      restarts: this.#world.supervisor.starts(),
      epochs: this.#metadata.epochs(),
      linearized,
      available: this.#levels.checkAvailability(),
      excused: this.#findings.excused(),
      trafficCounts: trafficCounts(history, this.#routers?.faults ?? 0),
      feed: this.#feed?.counts(),
      ringChanges: this.#ring.changes(),
      forgotten: this.#watermarks.forgotten(),
      viewBytes: this.#views.bytes(),
      violations: this.#findings.all(),
      history,
      timeline: this.#timeline.lines(),
    };
  }
}
