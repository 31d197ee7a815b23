import { Flags } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { DashboardSource } from '../cli/cluster/dashboard-source.js';
import { openDashboard, requireTerminal } from '../cli/cluster/open-dashboard.js';
import { flagWords } from '../cli/errors/advice.js';
import { durationFlag } from '../cli/flags.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { FILTER_FLAGS } from '../cli/node/node-filter.js';

const INTERVAL_MS = 1000;

/** Opens the live cluster dashboard. */
export default class Dashboard extends ClientCommand {
  static override readonly summary = 'open the live cluster dashboard';

  static override readonly description =
    'Requires a terminal; without one, use `kv status -w`. Press ? to list the key bindings. Press a to act on the selected node, and 0 to browse keys, starting in the namespace given with -n.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --view gossip --interval 500ms',
    '<%= config.bin %> <%= command.id %> --view keys -n orders --read-only',
  ];

  static override readonly flags = {
    view: Flags.option({
      summary: 'initial view',
      default: 'overview' as const,
      options: [
        'overview',
        'ring',
        'gossip',
        'node',
        'hints',
        'jobs',
        'events',
        'hot',
        'routers',
        'keys',
        'latency',
      ] as const,
    })(),
    interval: durationFlag({ summary: 'refresh interval [default: 1s]' }),
    host: FILTER_FLAGS.host,
    ...NAMESPACE_FLAG,
    'read-only': Flags.boolean({ summary: 'turn off all actions that change the cluster' }),
    ascii: Flags.boolean({ summary: 'draw with ASCII characters only' }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Dashboard);
    await requireTerminal();
    const { connect } = await import('../cli/connect.js');
    const security = await this.security();
    const source = new DashboardSource(
      this.endpoints(),
      (endpoints, onWarning) =>
        connect({
          endpoints,
          dialTimeoutMs: flags['dial-timeout'],
          timeoutMs: flags.timeout,
          security,
          clusterChoice: this.clusterOptions().clusterChoice,
          onWarning,
        }),
      this.config,
    );
    try {
      await openDashboard(source, {
        intervalMs: flags.interval ?? INTERVAL_MS,
        initialView: flags.view,
        host: flags.host,
        namespace: flags.namespace,
        readOnly: flags['read-only'],
        connection: flagWords(this.connectionFlags),
        signal: source.refused,
        ascii: flags.ascii ? true : undefined,
        color: flags['no-color'] || flags.color === 'never' ? false : undefined,
      });
      source.refused.throwIfAborted();
    } finally {
      source.close();
    }
  }
}
