import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';

/** Ends a snapshot for all its readers. */
export default class SnapshotClose extends ClientCommand {
  static override readonly summary = 'end a snapshot, and free its space';

  static override readonly description =
    'Commands that still read it fail. Without the token, an operator can end a snapshot with `kv job cancel`.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> -n bank "$token"'];

  static override readonly args = {
    token: Args.string({
      description: 'the token that `kv snapshot open` printed',
      ignoreStdin: true,
      required: true,
    }),
  };

  static override readonly flags = NAMESPACE_FLAG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(SnapshotClose);
    const { id, namespace } = await this.withClient(flags, async (client, signal) => {
      const snapshot = await client.snapshot({ namespace: flags.namespace, signal, ...args });
      await snapshot.end();
      return snapshot;
    });
    await this.print({
      result: { done: 'closed', id, namespace },
      text: () => (this.quiet ? '' : `closed ${id}\n`),
    });
  }
}
