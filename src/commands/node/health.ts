import { BaseCommand } from '../../cli/base-command.js';
import { durationFlag } from '../../cli/flags.js';
import { CONFIG_FLAG, nodeFlags, settingsOf } from '../../cli/node/node-flags.js';
import { probeReadiness } from '../../cli/node/probe-readiness.js';
import { httpListenOf } from '../../server/settings/server-config.js';

const TIMEOUT_MS = 2_000;

/** Checks one node through `/readyz`, for images that have no HTTP client. */
export default class NodeHealth extends BaseCommand {
  static override readonly summary = 'check that the node on this machine accepts clients';

  static override readonly description = `Finds the node's /readyz from the same variables and file as \`kv node start\`, and needs no login. Use it as a container's health check; \`kv status\` checks the whole cluster.

Exits with 75 if the node is starting, drained or stopping, and with 69 if it does not respond.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --config /etc/kv/n1.toml',
  ];

  static override readonly flags = {
    ...nodeFlags(['listen', 'http-listen']),
    ...CONFIG_FLAG,
    timeout: durationFlag({ summary: 'how long to wait for a response [default: 2s]' }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(NodeHealth);
    const listen = httpListenOf(settingsOf(flags, process.env));
    const address = await probeReadiness(listen, flags.timeout ?? TIMEOUT_MS);
    await this.print({ result: { ready: true, address }, text: () => 'ready\n' });
  }
}
