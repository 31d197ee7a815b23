import { ClientCommand } from '../../cli/client-command.js';
import { durationFlag } from '../../cli/flags.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';
import { cleanText } from '../../cli/output/show-key.js';

/** Opens a snapshot that several commands can read. */
export default class SnapshotOpen extends ClientCommand {
  static override readonly summary = 'open one moment of a serial namespace, and print its token';

  static override readonly description = `Pass the token to \`kv export\` or \`kv scan\` as --snapshot-token. All commands with that token read the same moment. Use it for the workers of an export, or to repeat or continue a command.

A snapshot does not delay writes. It takes disk space, because the nodes keep the values that are replaced while it is open.

End it with \`kv snapshot close\`. It also ends if it is not read for the time that --lease sets. \`kv job list\` shows the open snapshots.`;

  static override readonly examples = ['<%= config.bin %> <%= command.id %> -n bank --lease 1h'];

  static override readonly flags = {
    ...NAMESPACE_FLAG,
    lease: durationFlag({ summary: 'end it after this long without a read [default: 5m]' }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(SnapshotOpen);
    const { id, token, namespace, timeMs } = await this.withClient(flags, (client, signal) =>
      client.snapshot({ namespace: flags.namespace, leaseMs: flags.lease, signal }),
    );
    const moment = new Date(timeMs).toISOString();
    await this.print({ result: { id, token, namespace, moment }, text: () => `${token}\n` });
    if (!this.wantsJson)
      await this.note(cleanText(`opened ${id}: namespace ${namespace} as of ${moment}`));
  }
}
