import { Args, Flags, type Interfaces } from '@oclif/core';
import type { ConnectionFlags } from '../../cli/client-command.js';
import { confirmYes } from '../../cli/confirm.js';
import { describedEndpoint } from '../../cli/member-asker.js';
import { NamespaceCommand } from '../../cli/namespace-command.js';
import {
  DEFAULT_LEVEL_FLAG,
  defaultTtlFlag,
  replicationFlag,
  replicationIn,
  replicationNow,
  type ReplicationChoice,
} from '../../cli/namespace-flags.js';
import { sameCopies } from '../../cli/plan-end.js';
import { countsText } from '../../cli/render/namespaces.js';
import type { Described } from '../../cli/topology-command.js';
import { planFlags, stageFlag, YES_FLAG } from '../../cli/topology-flags.js';
import { KvError } from '../../core/errors.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';

/** Flags for the plan that a replication change requires. */
const REPLICATION_FLAGS = {
  replication: replicationFlag({
    summary: 'replicas per data centre; starts a plan that moves data',
    exclusive: ['default-ttl', 'no-default-ttl', 'default-consistency'],
  }),
  ...planFlags(['replication']),
  ...stageFlag(['replication']),
  ...YES_FLAG,
};

type ReplicationFlags = ConnectionFlags & Interfaces.InferredFlags<typeof REPLICATION_FLAGS>;

/** Changes the defaults or the replication of a namespace. */
export default class NamespaceAlter extends NamespaceCommand {
  static override readonly summary = "change a namespace's defaults or replication";

  static override readonly description = `Existing values keep the TTL they were written with.

Changing replication moves data. Like \`kv cluster commit\`, the command shows the plan, asks for confirmation, then starts and watches it. Ctrl-C detaches.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> sessions --default-ttl 30m',
    '<%= config.bin %> <%= command.id %> sessions --no-default-ttl --default-consistency one',
    '<%= config.bin %> <%= command.id %> orders --replication dc1=3 --dry-run',
  ];

  static override readonly args = {
    name: Args.string({ description: 'namespace name', ignoreStdin: true, required: true }),
  };

  static override readonly flags = {
    'default-ttl': defaultTtlFlag({
      summary: 'time to live for values written without --ttl',
      exclusive: ['no-default-ttl'],
    }),
    'no-default-ttl': Flags.boolean({ summary: 'never expire values written without --ttl' }),
    ...DEFAULT_LEVEL_FLAG,
    ...REPLICATION_FLAGS,
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NamespaceAlter);
    const { replication } = flags;
    if (replication !== undefined) {
      await this.#replicate(args.name, replication, flags);
      return;
    }
    const defaultTtlMs = flags['no-default-ttl'] ? 'none' : flags['default-ttl'];
    const defaultLevel = flags['default-consistency'];
    if (defaultTtlMs === undefined && defaultLevel === undefined)
      throw new KvError('KV_USAGE', 'no changes were specified', {
        hints: ['kv help namespace alter'],
      });
    const changed = await this.withClient(flags, (client) =>
      this.changeNamespace(client, () => ({
        action: 'alter',
        name: args.name,
        defaultTtlMs,
        defaultLevel,
      })),
    );
    await this.printChanged(changed, 'altered');
  }

  async #replicate(
    namespace: string,
    choice: ReplicationChoice,
    flags: ReplicationFlags,
  ): Promise<void> {
    await this.withClient(flags, async (client, signal) => {
      const asked = await this.describe(client);
      const replication = replicationIn(choice, asked.described);
      if (await this.#isSo(asked, namespace, replication)) {
        await this.print({
          cluster: asked.described.cluster,
          viewedFrom: asked.described.name,
          result: { changed: false, namespace, replication },
          text: () =>
            `${namespace} already has replication ${countsText(replication)}: nothing was changed\n`,
        });
        return;
      }
      const wish = {
        change: { action: 'replicate', namespace, replication },
        ...{ checks: flags.checks, stage: flags.stage },
        ...{ dryRun: flags['dry-run'], detach: flags.detach },
        confirm: () =>
          confirmYes({
            what: flags.stage ? 'Stage this change' : 'Start this plan',
            given: flags.yes,
            interactive: this.interactive(flags),
          }),
      } as const;
      await this.carryOut(asked, wish, signal);
    });
  }

  /**
   * Whether the namespace already has this replication and no pending change.
   * @throws KvError KV_NAMESPACE_UNKNOWN
   */
  async #isSo(
    { client, described }: Described,
    name: string,
    wanted: Readonly<Record<string, number>>,
  ): Promise<boolean> {
    const endpoint = describedEndpoint(described);
    const [{ namespaces }, { staged, plan }] = await Promise.all([
      client.askNode(endpoint, (node, ms) => node.namespaces(ms)),
      client.askNode(endpoint, (node, ms) => node.topology(ms)),
    ]);
    const changes = [...staged, ...(plan?.changes ?? [])];
    const now = replicationNow(namespaceNamed(namespaces, name), described);
    return sameCopies(now, wanted) && !changes.some(({ namespace }) => namespace === name);
  }
}
