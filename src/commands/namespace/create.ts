import { Args } from '@oclif/core';
import { NamespaceCommand } from '../../cli/namespace-command.js';
import {
  DEFAULT_LEVEL_FLAG,
  defaultTtlFlag,
  replicationFlag,
  replicationIn,
} from '../../cli/namespace-flags.js';

/** Creates a namespace. */
export default class NamespaceCreate extends NamespaceCommand {
  static override readonly summary = 'create a namespace: a set of keys with its own replication';

  static override readonly description = `You can use the namespace immediately with -n NAME. The same key has a separate value in each namespace. To change replication or defaults later, use \`kv namespace alter\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> orders',
    '<%= config.bin %> <%= command.id %> sessions --replication 2 --default-ttl 1h',
    '<%= config.bin %> <%= command.id %> audit --replication dc1=3,dc2=2 --default-consistency each-quorum',
  ];

  static override readonly args = {
    name: Args.string({ description: 'namespace name', ignoreStdin: true, required: true }),
  };

  static override readonly flags = {
    replication: replicationFlag({
      summary: "replicas per data centre [default: the cluster's setting]",
    }),
    'default-ttl': defaultTtlFlag({
      summary: 'time to live for values written without --ttl [default: no expiry]',
    }),
    ...DEFAULT_LEVEL_FLAG,
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NamespaceCreate);
    const { replication: choice } = flags;
    const changed = await this.withClient(flags, (client) =>
      this.changeNamespace(client, (described) => ({
        action: 'create',
        namespace: {
          name: args.name,
          mode: 'lww',
          replication: choice === undefined ? undefined : replicationIn(choice, described),
          defaultTtlMs: flags['default-ttl'],
          defaultLevel: flags['default-consistency'] ?? 'quorum',
        },
      })),
    );
    await this.printChanged(changed, 'created');
  }
}
