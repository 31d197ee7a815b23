import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import {
  changeNamespace,
  printChanged,
  type Changed,
} from '../../cli/namespace/change-namespace.js';
import { defaultModeOf } from '../../cli/namespace/default-mode.js';
import { existingNamespace } from '../../cli/namespace/existing-namespace.js';
import {
  defaultTtlFlag,
  editsIn,
  OPTION_FLAGS,
  replicationFlag,
  replicationIn,
} from '../../cli/namespace/namespace-flags.js';
import type { KvClient } from '../../client/client.js';
import { badUsage, KvError } from '../../core/errors.js';
import { newOptions } from '../../core/metadata/namespaces.js';
import { parseMode } from '../../core/mode-rules.js';

/** Creates a namespace. */
export default class NamespaceCreate extends ClientCommand {
  static override readonly summary = 'create a namespace: a set of keys with its own replication';

  static override readonly description = `You can use the namespace immediately with -n NAME. The same key has a separate value in each namespace. To change replication, defaults or limits later, use \`kv namespace alter\`.

The mode cannot be changed later. With lww, the last write wins. With serial, every operation is linearizable, and you can use conditions, counters and transactions. With siblings, concurrent writes are all kept until you merge them.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> orders',
    '<%= config.bin %> <%= command.id %> accounts --mode serial --if-not-exists',
    '<%= config.bin %> <%= command.id %> carts --mode siblings',
    '<%= config.bin %> <%= command.id %> sessions --replication 2 --default-ttl 1h',
    '<%= config.bin %> <%= command.id %> imports --limit 2000/s --compression snappy',
    '<%= config.bin %> <%= command.id %> audit --replication dc1=3,dc2=2 --default-consistency each-quorum',
  ];

  static override readonly args = {
    name: Args.string({ description: 'namespace name', ignoreStdin: true, required: true }),
  };

  static override readonly flags = {
    mode: Flags.string({
      helpValue: 'lww|serial|siblings',
      summary: 'how concurrent writes are handled [default: lww; serial for a Redis database]',
    }),
    home: Flags.string({
      helpValue: 'DC',
      summary: 'serial mode: the data centre whose majority decides [default: all replicas vote]',
    }),
    replication: replicationFlag({
      summary: "replicas per data centre [default: the cluster's setting]",
    }),
    'default-ttl': defaultTtlFlag({
      summary: 'time to live for values written without --ttl [default: no expiry]',
    }),
    ...OPTION_FLAGS,
    'if-not-exists': Flags.boolean({
      summary: 'succeed if the namespace already exists with the settings that you name',
    }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NamespaceCreate);
    const { replication: choice, home } = flags;
    const chosen = flags.mode === undefined ? undefined : parseMode(flags.mode);
    if (home !== undefined && chosen !== 'serial') throw badUsage('--home needs --mode serial');
    const edits = editsIn(flags);
    const create = (client: KvClient): Promise<Changed> =>
      changeNamespace(client, async (described) => {
        const mode = chosen ?? (await defaultModeOf(client, args.name));
        const replication = choice === undefined ? undefined : replicationIn(choice, described);
        const options = newOptions(mode, edits);
        const namespace = { name: args.name, mode, home, replication, ...options };
        return { action: 'create', namespace };
      });
    const [changed, done] = await this.withClient(flags, async (client) => {
      try {
        return [await create(client), 'created'] as const;
      } catch (error) {
        const exists = error instanceof KvError && error.code === 'KV_NAMESPACE_EXISTS';
        if (!exists || !flags['if-not-exists']) throw error;
      }
      const wanted = { name: args.name, mode: chosen, home, replication: choice, edits };
      const existing = await existingNamespace(client, wanted);
      // Someone may have dropped it meanwhile.
      return existing
        ? ([existing, 'exists'] as const)
        : ([await create(client), 'created'] as const);
    });
    await printChanged(this, changed, done);
  }
}
