import { BaseCommand } from '../cli/base-command.js';
import { pathFlag } from '../cli/flags.js';
import { settingFlags, settingSources } from '../cli/setting-flags.js';
import { ROUTER_SCHEMA, routerConfig } from '../router/io/router-settings.js';
import { ROUTER_PREFIX, variableOf } from '../server/settings/node-settings.js';

/** Runs a router in this process until a signal stops it. */
export default class RouterCommand extends BaseCommand {
  static override readonly summary = 'run a router that passes requests to the right nodes';

  static override readonly description = `A router knows the ring and serves the client API, so a program in any language needs only one address. It stores nothing and is no member of the cluster: start and stop as many as you need behind a load balancer. It also passes on commands that only view the cluster; send the others to a node.

It is ready once a node has answered, and keeps trying until then. /readyz and the gRPC health check show that.

To listen beyond loopback, it needs a certificate and refuses clients without a login, unless you pass --insecure.

Each setting can be a flag, an environment variable (such as KV_ROUTER_JOIN) or a key in the --config TOML file. Flags override variables, and variables override the file.

SIGTERM or SIGINT fails the health checks, waits for --drain-delay, moves the clients and stops; a second signal stops it immediately. SIGHUP reloads the certificate and the log level.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --join 127.0.0.1:7401 --listen 127.0.0.1:7500',
    '<%= config.bin %> <%= command.id %> --join n1:7400,n2:7400 --listen 0.0.0.0:7400 --tls-dir /etc/kv/tls --workers 8',
    '<%= config.bin %> <%= command.id %> --config /etc/kv/router.toml',
  ];

  static override readonly flags = {
    ...settingFlags(ROUTER_SCHEMA, 'ROUTER'),
    config: pathFlag({
      helpGroup: 'ROUTER',
      summary: 'read settings from this TOML file',
      env: variableOf('config', ROUTER_PREFIX),
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(RouterCommand);
    const { runRouter } = await import('../router/io/run-router.js');
    const end = await runRouter({
      config: () => routerConfig(settingSources(ROUTER_SCHEMA, flags, process.env)),
      release: this.config.version,
    });
    if (end.kind === 'forced') process.exit(end.signal === 'SIGINT' ? 130 : 143);
    if (end.kind === 'failed') await this.printFailure(this.failureOf(end.error));
    // The channel to a worker's primary, or an unanswered dial, would keep the process running.
    process.exit(end.kind === 'failed' ? end.error.row.exit : 0);
  }
}
