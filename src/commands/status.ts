import { Flags } from '@oclif/core';
import {
  ClientCommand,
  untilInterrupted,
  whileRead,
  type ConnectionFlags,
} from '../cli/client-command.js';
import { renderStatus } from '../cli/cluster/render-status.js';
import {
  isAtMost,
  lackOfNodes,
  watchStatus,
  type HealthName,
  type WatchEnd,
} from '../cli/cluster/status-watch.js';
import { WatchText } from '../cli/cluster/watch-text.js';
import type { ClusterOptions } from '../cli/connect.js';
import { EXIT, ExitWith } from '../cli/errors/exit-codes.js';
import { FailoverClient } from '../cli/failover-client.js';
import { durationFlag } from '../cli/flags.js';
import { withAllJobs } from '../cli/job/job-records.js';
import { FILTER_FLAGS, filteredStatus, type NodeFilter } from '../cli/node/node-filter.js';
import type { Warning } from '../cli/output/envelope.js';
import { statusFacts } from '../cli/output/results.js';
import type { KvClient } from '../client/client.js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { StatusView } from '../core/views/status-views.js';
import { namesText } from '../stdx/wording.js';

const INTERVAL_MS = 2000;
/** Default timeout for `--until`. */
const UNTIL_MS = 10 * 60_000;

interface ShowOptions {
  readonly exit?: number | undefined;
  readonly warnings?: readonly Warning[];
  readonly place?: (text: string) => string;
}

/** Shows an overview of the cluster. */
export default class Status extends ClientCommand {
  static override readonly summary = 'show cluster health, nodes and next steps';

  static override readonly description = `Node markers: * queried node, x down, ? suspect, + joining, - leaving, ~ in maintenance, ! not serving, or its link fails.

A large cluster is summarised by rack, with the nodes that need attention. --host, --rack and --dc select the nodes and alerts to list; health is always that of the whole cluster.

--routers lists the routers that have reported in the last minute. CACHED is the share of hits among the reads that allowed a cached value. CONNS and CMDS/s count the connections and commands of Redis clients. A silent router does not change the health.

Exit code 0 means that the status was retrieved, not that the cluster is healthy. Use --fail-on to exit with 5 if it is unhealthy.

--until also waits while the voters change. It judges only the nodes that have joined so far. Add --nodes to wait until that many are up and own data.

With --until, --timeout sets how long to wait (default: 10m). The command exits with 124 if that time expires.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -w --interval 1s',
    '<%= config.bin %> <%= command.id %> --host db7',
    '<%= config.bin %> <%= command.id %> --dc dc2',
    '<%= config.bin %> <%= command.id %> --routers',
    '<%= config.bin %> <%= command.id %> --until healthy --nodes 3 --timeout 2m',
    '<%= config.bin %> <%= command.id %> --fail-on degraded -q --json',
  ];

  static override readonly flags = {
    ...FILTER_FLAGS,
    all: Flags.boolean({ summary: 'list every node and alert of a large cluster' }),
    routers: Flags.boolean({
      summary: 'list the routers instead of the nodes',
      exclusive: Object.keys(FILTER_FLAGS),
    }),
    watch: Flags.boolean({ char: 'w', summary: 'refresh continuously' }),
    interval: durationFlag({ summary: 'polling interval for --watch and --until [default: 2s]' }),
    until: Flags.option({
      summary: 'wait for this health state',
      options: ['healthy', 'degraded'] as const,
    })(),
    nodes: Flags.integer({
      summary: 'with --until, also wait for this many nodes',
      helpValue: 'N',
      min: 1,
      max: LIMITS.initialNodesMax,
      dependsOn: ['until'],
    }),
    'fail-on': Flags.option({
      summary: 'exit with 5 if health is at this state or worse',
      options: ['degraded', 'critical'] as const,
      exclusive: ['watch'],
    })(),
  };

  #selection: NodeFilter & { readonly all?: boolean; readonly routers?: boolean } = {};

  async run(): Promise<void> {
    const { flags } = await this.parse(Status);
    this.#selection = flags;
    const failOn = flags['fail-on'];
    if (!flags.watch && flags.until === undefined) {
      const view = await this.withClient(flags, (client) => this.#fetch(client));
      await this.#show(view, { exit: exitOf(view, failOn) });
      return;
    }
    const end = await this.#watch(flags);
    if (end.kind === 'timeout') {
      await this.#timedOut(end, flags);
      return;
    }
    if (flags.watch) return;
    const warnings = flags.nodes === undefined ? stillJoining(end.view) : [];
    await this.#show(end.view, { exit: exitOf(end.view, failOn), warnings });
  }

  /** The status is how an operator looks into a mismatch, so it does not fail on one. */
  protected override clusterOptions(): ClusterOptions {
    const options = super.clusterOptions();
    if (options.clusterChoice === 'first') return options;
    return { ...options, clusterChoice: 'majority-or-first' };
  }

  async #fetch(client: KvClient): Promise<StatusView> {
    return withAllJobs(await client.status({ complete: this.wantsJson }));
  }

  async #watch(
    flags: ConnectionFlags & {
      readonly watch: boolean;
      readonly interval: number | undefined;
      readonly until: HealthName | undefined;
      readonly nodes: number | undefined;
    },
  ): Promise<WatchEnd> {
    const { until } = flags;
    const timeoutMs = flags.timeout ?? UNTIL_MS;
    // With --until, the timeout covers the whole wait. Each request keeps the default timeout.
    const connection = {
      ...flags,
      timeout: until === undefined ? flags.timeout : Math.min(timeoutMs, LIMITS.clientTotalMs),
    };
    const client = new FailoverClient(this.endpoints(), (endpoints) =>
      this.connect(connection, endpoints),
    );
    if (until !== undefined) this.unreadExit = EXIT.unread;
    const run = flags.watch ? whileRead : untilInterrupted;
    const screen = new WatchText(process.stdout);
    const seen = async (view: StatusView): Promise<void> => {
      if (flags.watch) await this.#show(view, { place: (text) => screen.next(text) });
      // A mistyped name fails at once, unless it may belong to a node that is still to join.
      else if (flags.nodes === undefined) filteredStatus(view, this.#selection);
    };
    try {
      return await run((signal) =>
        watchStatus(
          {
            fetch: async () => withAllJobs(await client.status({ complete: this.wantsJson })),
            intervalMs: flags.interval ?? INTERVAL_MS,
            until,
            nodes: flags.nodes,
            timeoutMs,
            seen,
            lost: (error) => this.note(`${error.message}; retrying`),
          },
          signal,
        ),
      );
    } finally {
      client.close();
    }
  }

  async #show(
    view: StatusView,
    { exit, warnings = [], place = (text): string => text }: ShowOptions,
  ): Promise<void> {
    const selected = filteredStatus(view, this.#selection);
    const facts = statusFacts(selected);
    // Text output already lists the alerts below the table.
    const alerts = this.wantsJson ? (facts.warnings ?? []) : [];
    await this.print({
      ...facts,
      warnings: [...alerts, ...warnings],
      text: (options) => place(renderStatus(view, options, { ...this.#selection, selected })),
      exit,
    });
  }

  /** Handles a timeout: prints the last known status and exits with 124. */
  async #timedOut(
    { last }: Extract<WatchEnd, { kind: 'timeout' }>,
    { watch, nodes }: { readonly watch: boolean; readonly nodes: number | undefined },
  ): Promise<void> {
    if (last === undefined || last instanceof KvError)
      throw new ExitWith(
        EXIT.deadline,
        last ?? new KvError('KV_UNREACHABLE', 'no node responded in time'),
      );
    if (!watch) await this.#show(last, { exit: EXIT.deadline });
    process.exitCode = EXIT.deadline;
    const why = lackOfNodes(last, nodes) ?? `the cluster is still ${last.health}`;
    await this.note(`timed out: ${why}`);
  }
}

/** A wait does not include joins, which may need an operator or take days. */
function stillJoining({ nodes }: StatusView): readonly Warning[] {
  const names = nodes.filter(({ membership }) => membership === 'joining').map(({ name }) => name);
  if (names.length === 0) return [];
  const message = `still joining: ${namesText(names)}; to wait until a node owns data, add --nodes with the size of the cluster`;
  return [{ code: 'KV_NOT_READY', message }];
}

function exitOf(view: StatusView, failOn: 'degraded' | 'critical' | undefined): number | undefined {
  return failOn !== undefined && isAtMost(view.health, failOn) ? EXIT.belowHealth : undefined;
}
