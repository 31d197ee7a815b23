import { once } from 'node:events';
import { Flags } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { hasTerminal, openDashboard } from '../../cli/cluster/open-dashboard.js';
import { renderStatus } from '../../cli/cluster/render-status.js';
import { clusterProbe } from '../../cli/dev/cluster-probe.js';
import { callSupervisor } from '../../cli/dev/control-socket.js';
import { requireSecure } from '../../cli/dev/dev-certificates.js';
import { clusterDir, noteFresh, UP_FLAGS } from '../../cli/dev/dev-calls.js';
import { devLogin, devPaths, isSecure } from '../../cli/dev/dev-dir.js';
import { devHint, localFlags, nodesHint } from '../../cli/dev/dev-hint.js';
import type { DevProcessView, DevState } from '../../host/dev-state.js';
import { localTraffic, type DevTraffic } from '../../cli/dev/dev-traffic.js';
import { LAUNCHER } from '../../cli/dev/launcher.js';
import { requireNoRouter, runningCluster } from '../../cli/dev/running-cluster.js';
import { Supervisor } from '../../cli/dev/supervisor.js';
import { onStopSignals } from '../../cli/dev/until-stopped.js';
import { adviceLines } from '../../cli/output/lines.js';
import { statusFacts } from '../../cli/output/results.js';
import { loadTls } from '../../cli/security/load-login.js';
import { asKvError } from '../../core/errors.js';
import type { StatusView } from '../../core/views/status-views.js';
import { leaveClusterWorker } from '../../host/supervised.js';
import { boundOutputs } from '../../host/bounded-output.js';

const TICK_MS = 1_000;

interface DevRequest {
  readonly dir: string;
  readonly nodes: number | undefined;
  readonly fresh: boolean;
  readonly router: boolean | undefined;
  readonly dashboard: boolean;
  readonly load: boolean;
}

/**
 * Runs a local cluster in the foreground. Shows the dashboard on a terminal, or else the status.
 */
export default class Dev extends BaseCommand {
  static override readonly summary = 'run a local three-node cluster until Ctrl-C';

  static override readonly description = `Starts node processes on loopback, waits until they agree on the ring, and opens the dashboard. Without a terminal, it prints the status and runs until it receives a signal. Data is kept for the next run. In another terminal, try \`kv status\`, \`kv put\`, \`kv dev kill n2\` and \`kv dev start n2\`. Each node also serves Redis clients, on port 6379 or the next free one; \`kv dev status\` lists the ports. With --router, a router serves port 7500.

With --load, or after you press L in the dashboard, it sends 100 operations a second to the namespace kv-dev-load, whose values expire after 10 minutes.

If the local cluster is already running, this command opens its dashboard and leaves it running when you quit. Without a terminal, it prints the status and exits, unless it sends traffic.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --load',
    '<%= config.bin %> <%= command.id %> -n 5 --fresh',
    '<%= config.bin %> <%= command.id %> --secure --fresh',
    '<%= config.bin %> <%= command.id %> --router',
    '<%= config.bin %> <%= command.id %> --no-dashboard',
  ];

  static override readonly flags = {
    ...UP_FLAGS,
    load: Flags.boolean({ default: false, summary: 'send light sample traffic' }),
    dashboard: Flags.boolean({
      allowNo: true,
      default: true,
      summary: 'open the dashboard when run in a terminal',
    }),
  };

  /** Undefined unless this process runs the cluster. */
  #supervisor: Supervisor | undefined;

  async run(): Promise<void> {
    await leaveClusterWorker();
    const { flags } = await this.parse(Dev);
    const { nodes, fresh, secure, router, dashboard } = flags;
    const wanted: DevRequest = { ...flags, dir: clusterDir(flags.dir) };
    const closing = new AbortController();
    let stopped: Promise<void> | undefined;
    const stop = (): void => {
      closing.abort();
      stopped ??= this.#supervisor?.stop();
    };
    const force = (): void => void this.#supervisor?.killAll();
    const isStopping = (): boolean => closing.signal.aborted;
    onStopSignals({ stop, force, isStopping, withParent: true });
    // The supervisor rejects --fresh if a cluster is running.
    const running = fresh ? undefined : await runningCluster(devPaths(wanted.dir), closing.signal);
    if (running !== undefined && secure) requireSecure(wanted.dir);
    if (running !== undefined && wanted.router === false) requireNoRouter(running);
    if (running !== undefined) await this.#attach(running, wanted, closing.signal);
    if (running !== undefined || closing.signal.aborted) return;
    // The nodes stop with this process, so a closed pipe must not end it.
    if (!(await this.#wantsDashboard(dashboard))) boundOutputs();
    this.#supervisor = new Supervisor({
      dir: wanted.dir,
      nodes,
      fresh,
      secure,
      router,
      mode: 'foreground',
      binary: LAUNCHER,
      probe: clusterProbe(wanted.dir),
      onDown: stop,
    });
    try {
      await this.#serve(this.#supervisor, wanted, closing.signal);
    } finally {
      stop();
      await stopped;
    }
    await this.note('the local cluster has stopped; its data is kept');
  }

  /** Runs the cluster until the user quits or the signal aborts. */
  async #serve(supervisor: Supervisor, wanted: DevRequest, signal: AbortSignal): Promise<void> {
    if (wanted.fresh) await noteFresh(this, wanted.dir);
    await this.note(`starting a local cluster in ${wanted.dir}`);
    try {
      await supervisor.start();
      if (signal.aborted) return;
      await this.#noteAddresses(supervisor.state());
      await this.#show(supervisor, wanted, signal);
    } catch (error) {
      // Ctrl-C during startup is expected to make the start fail.
      if (!signal.aborted) throw error;
    }
  }

  /** Attaches to another process's cluster, grows it if requested, and leaves it running. */
  async #attach(running: DevState, wanted: DevRequest, signal: AbortSignal): Promise<void> {
    const { dir, nodes: count = running.nodes.length } = wanted;
    await this.note(`a local cluster is already running in ${dir} (process ${running.pid})`);
    let state: DevState | undefined = running;
    if (count !== running.nodes.length) {
      await this.note('adding nodes and streaming their data');
      state = await callSupervisor(devPaths(dir).socket, { op: 'grow', nodes: count }, signal);
    }
    if (state !== undefined && wanted.router === true && state.router?.pid === undefined)
      state = await callSupervisor(devPaths(dir).socket, { op: 'add-router' }, signal);
    if (state === undefined || signal.aborted) return;
    await this.#noteAddresses(state);
    if (await this.#wantsDashboard(wanted.dashboard)) {
      await this.#dashboard(state, wanted, { signal, stopsCluster: false });
      await this.note('the local cluster is still running');
      await this.#adviseStop(dir);
      return;
    }
    await this.#printStatus(state);
    if (wanted.load) await this.#withTraffic(state, wanted, () => this.#wait('running', signal));
    await this.#adviseStop(dir);
  }

  async #noteAddresses({ dir, nodes, router }: DevState): Promise<void> {
    const addresses = nodes.flatMap(({ redis }) => redis ?? []);
    if (addresses.length > 0) await this.note(`Redis clients connect to ${addresses.join(', ')}`);
    if (router !== undefined) await this.note(routerText(dir, router));
  }

  /** Points to the help for stopping the cluster, so that pasting the advice is harmless. */
  async #adviseStop(dir: string): Promise<void> {
    const commands = [devHint(dir, 'npx kv dev status'), 'npx kv help dev down'];
    await this.note(adviceLines(commands, this.noteOptions).join('\n'));
  }

  async #wantsDashboard(dashboard: boolean): Promise<boolean> {
    return dashboard && !this.wantsJson && (await hasTerminal());
  }

  async #printStatus({ dir, nodes }: DevState): Promise<StatusView> {
    const status = await clusterProbe(dir).status(nodes.map(({ listen }) => listen));
    await this.print({ ...statusFacts(status), text: (options) => renderStatus(status, options) });
    return status;
  }

  /** Shows the cluster until the user quits or the signal aborts. */
  async #show(supervisor: Supervisor, wanted: DevRequest, signal: AbortSignal): Promise<void> {
    if (await this.#wantsDashboard(wanted.dashboard)) {
      try {
        await this.#dashboard(supervisor.state(), wanted, { signal, stopsCluster: true });
      } catch (error) {
        const again = nodesHint(supervisor.state(), 'npx kv dashboard');
        await this.note(`the dashboard failed: ${asKvError(error).message}`);
        await this.note(`the cluster still runs; in another terminal, try ${again}`);
        await this.#wait('serving', signal);
      }
      await this.note('stopping the local cluster; press Ctrl-C to force');
      return;
    }
    const state = supervisor.state();
    const status = await this.#printStatus(state);
    // If the cluster already has data, the example could overwrite a real key.
    const first = status.opened ? [] : ['npx kv put hello world', 'npx kv get hello'];
    const secure = isSecure(state.dir) ? ['npx kv security status', 'npx kv user list'] : [];
    const next = [...first, 'npx kv status', ...secure, 'npx kv dashboard'];
    const commands = next.map((command) => nodesHint(state, command));
    await this.note(adviceLines(commands, this.noteOptions).join('\n'));
    await this.#withTraffic(state, wanted, () => this.#wait('serving', signal));
  }

  async #wait(doing: string, signal: AbortSignal): Promise<void> {
    await this.note(`${doing} until Ctrl-C`);
    if (!signal.aborted) await once(signal, 'abort');
  }

  async #withTraffic(
    state: DevState,
    { load }: DevRequest,
    show: (traffic: DevTraffic) => Promise<void>,
  ): Promise<void> {
    const traffic = localTraffic(state);
    try {
      if (load) await this.note(await traffic.start());
      await show(traffic);
    } finally {
      if (traffic.isOn) await this.note(traffic.stop());
    }
  }

  async #dashboard(
    state: DevState,
    wanted: DevRequest,
    options: { readonly signal: AbortSignal; readonly stopsCluster: boolean },
  ): Promise<void> {
    const { connect } = await import('../../cli/connect.js');
    const { DashboardSource } = await import('../../cli/cluster/dashboard-source.js');
    const { chooseEndpoints } = await import('../../cli/endpoints.js');
    const addresses = state.nodes.map(({ listen }) => listen);
    const security = { tls: loadTls(devLogin(state.dir)) };
    const { endpoints } = chooseEndpoints(addresses.join(','), process.env);
    const settings = { dialTimeoutMs: undefined, timeoutMs: undefined, security };
    const source = new DashboardSource(
      endpoints,
      (nodes, onWarning) => connect({ endpoints: nodes, onWarning, ...settings }),
      this.config,
    );
    try {
      const shown = { intervalMs: TICK_MS, connection: localFlags(state), ...options };
      await this.#withTraffic(state, wanted, (traffic) =>
        openDashboard(source, { traffic, ...shown }),
      );
    } finally {
      source.close();
    }
  }
}

function routerText(dir: string, { pid, state, listen, redis }: DevProcessView): string {
  if (pid === undefined)
    return `the router is not running; start it with ${devHint(dir, 'npx kv dev start router')}`;
  if (state === 'paused')
    return `the router is paused; resume it with ${devHint(dir, 'npx kv dev resume router')}`;
  return `the router serves ${listen}, and Redis clients at ${redis ?? '-'}`;
}
