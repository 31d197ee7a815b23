import { Args, Flags, type Interfaces } from '@oclif/core';
import type { CommandResult } from '../../cli/base-command.js';
import { ClientCommand, type ConnectionFlags } from '../../cli/client-command.js';
import { confirmYes } from '../../cli/confirm.js';
import { ACCEPT_LINK_FLAG, decisionsIn } from '../../cli/dc/decision-flags.js';
import { describedEndpoint } from '../../cli/member-endpoint.js';
import {
  alterLosses,
  feedLosses,
  graceLosses,
  namespaceTexts,
} from '../../cli/namespace/alter-effects.js';
import { changeNamespace, printChanged } from '../../cli/namespace/change-namespace.js';
import {
  defaultTtlFlag,
  editsIn,
  OPTION_FLAGS,
  replicationFlag,
  replicationIn,
  replicationNow,
} from '../../cli/namespace/namespace-flags.js';
import { countsText } from '../../cli/namespace/render-namespaces.js';
import { carryOut, withPlan, type PlanSession } from '../../cli/rebalance/plan-workflow.js';
import { planFlags, stageFlag, YES_FLAG } from '../../cli/rebalance/topology-flags.js';
import { changeLines, warnOfLosses } from '../../cli/setting-change.js';
import { badUsage, KvError } from '../../core/errors.js';
import type { OptionEdits } from '../../core/metadata/namespace-options.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { countIn, sameCopies } from '../../core/metadata/replication.js';
import { dcsIn } from '../../core/rebalance/link-need.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';

/** The flags of changes that move no data. */
const SETTING_FLAGS = ['default-ttl', 'no-default-ttl', ...Object.keys(OPTION_FLAGS)];

/** Flags for the plan that a replication change requires. */
const REPLICATION_FLAGS = {
  replication: replicationFlag({
    summary: 'replicas per data centre; starts a plan that moves data',
    exclusive: SETTING_FLAGS,
  }),
  home: Flags.string({
    helpValue: 'DC',
    summary: 'serial mode: the data centre whose majority decides; starts a plan',
    exclusive: SETTING_FLAGS,
  }),
  'local-level': Flags.boolean({
    helpGroup: 'DATA CENTRE',
    summary: 'with --replication: make the default level local, or give a serial namespace a home',
    exclusive: ['stage'],
  }),
  ...ACCEPT_LINK_FLAG,
  ...planFlags(),
  ...stageFlag(),
  ...YES_FLAG,
};

type ReplicationFlags = ConnectionFlags & Interfaces.InferredFlags<typeof REPLICATION_FLAGS>;

/** Changes the defaults, the limits or the replication of a namespace. */
export default class NamespaceAlter extends ClientCommand {
  static override readonly summary = "change a namespace's defaults, limits or replication";

  static override readonly description = `Existing values keep the TTL they were written with. They follow a change of compression when garbage collection or \`kv compact\` moves them.

The command prints the former value of each setting. It warns of a shorter default TTL or tombstone grace, and of a shorter or smaller change feed. The feed discards changes at once, so for that it also asks on a terminal, except with --yes, -q or --json.

Each node applies the limits by itself, and refuses the excess with KV_RATE_LIMITED. The client library waits and sends it again.

Changing replication or the home moves data. Like \`kv cluster commit\`, the command shows the plan, asks for confirmation, then starts and watches it. Ctrl-C detaches.

If the default level would come to depend on the link between data centres, add --local-level or --accept-link. With --yes alone, the command warns and proceeds.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> sessions --default-ttl 30m',
    '<%= config.bin %> <%= command.id %> sessions --no-default-ttl --default-consistency one',
    '<%= config.bin %> <%= command.id %> carts --key-limit 500/s --limit off',
    '<%= config.bin %> <%= command.id %> shop --changes 24h',
    '<%= config.bin %> <%= command.id %> locks --tombstone-grace 4h',
    '<%= config.bin %> <%= command.id %> orders --replication dc1=3 --dry-run',
    '<%= config.bin %> <%= command.id %> accounts --home dc2',
    '<%= config.bin %> <%= command.id %> carts --replication dc1=3,dc2=3 --local-level',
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
    ...OPTION_FLAGS,
    ...REPLICATION_FLAGS,
  };

  protected override readonly writes = true;
  #previous: NamespaceView | undefined;

  /** Adds the former settings to the result, however a plan ends. */
  override print(facts: CommandResult): Promise<void> {
    return super.print({ ...facts, result: { ...facts.result, previous: this.#previous } });
  }

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NamespaceAlter);
    if ((flags.replication ?? flags.home) !== undefined) {
      await this.#replicate(args.name, flags);
      return;
    }
    const planFlag = (['dry-run', 'detach', 'stage', 'local-level', 'accept-link'] as const).find(
      (name) => flags[name],
    );
    if (planFlag !== undefined) throw badUsage(`--${planFlag} needs --replication or --home`);
    const defaultTtl = flags['no-default-ttl'] ? 'none' : flags['default-ttl'];
    const settings = editsIn({ ...flags, 'default-ttl': defaultTtl });
    if (Object.values(settings).every((one) => one === undefined))
      throw badUsage('no changes were specified', {
        hints: ['kv help namespace alter'],
      });
    const changed = await this.withClient(flags, (client) =>
      changeNamespace(client, async (described) => {
        const endpoint = describedEndpoint(described);
        const { namespaces, graceMs = 0 } = await client.askNode(endpoint, (node, ms) =>
          node.namespaces(ms),
        );
        // The node itself reports a name that is unknown, or closed to this user.
        this.#previous = namespaces.find(({ name }) => name === args.name);
        if (this.#previous)
          await this.#confirmLosses({ before: this.#previous, graceMs }, settings, flags);
        return { action: 'alter', name: args.name, ...settings };
      }),
    );
    const named = Object.keys(flags).map((flag) => flag.replace(/^no-/, ''));
    const lines =
      this.#previous &&
      changeLines(namespaceTexts(this.#previous), namespaceTexts(changed.namespace), { named });
    await printChanged(this, { lines, ...changed }, 'altered');
  }

  /** A set-up script can have a terminal too, so only a loss that happens at once is asked about. */
  async #confirmLosses(
    { before, graceMs }: { readonly before: NamespaceView; readonly graceMs: number },
    wanted: OptionEdits,
    flags: ReplicationFlags,
  ): Promise<void> {
    const losses = [...alterLosses(before, wanted), ...graceLosses(before, wanted, graceMs)];
    await warnOfLosses(this, losses, flags);
    if (feedLosses(before, wanted).length > 0 && this.mayPrompt(flags) && !this.quiet)
      await confirmYes({ what: 'Make this change', given: flags.yes, interactive: true });
  }

  async #replicate(namespace: string, flags: ReplicationFlags): Promise<void> {
    await withPlan(this, flags, async (session) => {
      const { home } = flags;
      const { replication, isUnchanged } = await this.#target(session, namespace, flags);
      const copyLocal = flags['local-level'] ? [namespace] : undefined;
      if (isUnchanged && copyLocal === undefined) {
        const andHome = home === undefined ? '' : ` and home ${home}`;
        await this.print({
          cluster: session.described.cluster,
          viewedFrom: session.described.name,
          result: { changed: false, namespace, replication, home },
          text: () =>
            `${namespace} already has replication ${countsText(replication)}${andHome}: nothing was changed\n`,
        });
        return;
      }
      await carryOut(session, {
        change: { action: 'replicate', namespace, replication, home },
        flags,
        decisions: decisionsIn({ 'accept-link': flags['accept-link'], 'copy-local': copyLocal }),
        decisionHints: ['--local-level', '--accept-link'],
      });
    });
  }

  /**
   * Returns the wanted replication, and whether it is already in effect with no change pending.
   * @throws KvError KV_NAMESPACE_UNKNOWN, KV_WRONG_MODE, KV_PLAN_REFUSED
   */
  async #target(
    { client, described }: PlanSession,
    name: string,
    { replication: choice, home }: ReplicationFlags,
  ): Promise<{
    readonly replication: Readonly<Record<string, number>>;
    readonly isUnchanged: boolean;
  }> {
    const endpoint = describedEndpoint(described);
    const [{ namespaces }, { staged, plan }] = await Promise.all([
      client.askNode(endpoint, (node, ms) => node.namespaces(ms)),
      client.askNode(endpoint, (node, ms) => node.topology(ms)),
    ]);
    const changes = [...staged, ...(plan?.changes ?? []), ...(plan?.interrupted?.changes ?? [])];
    const found = (this.#previous = namespaceNamed(namespaces, name));
    if (home !== undefined && found.mode !== 'serial')
      throw new KvError(
        'KV_WRONG_MODE',
        `--home needs serial mode, but ${name} is in ${found.mode} mode`,
      );
    const unnamed = typeof choice === 'number' ? unnamedDc(found, choice, described) : undefined;
    if (unnamed !== undefined) throw unnamed;
    const now = replicationNow(found, described);
    const replication = choice === undefined ? now : replicationIn(choice, described);
    const lines = changeLines(
      { replication: countsText(now), home: found.home ?? 'none' },
      { replication: countsText(replication), home: home ?? found.home ?? 'none' },
      { verb: 'would change' },
    );
    for (const line of this.wantsJson ? [] : lines) await this.note(line);
    const isPending = changes.some(({ namespace }) => namespace === name);
    const isSame = sameCopies(now, replication) && (home ?? found.home) === found.home;
    return { replication, isUnchanged: isSame && !isPending };
  }
}

/** Objects to a single count that would send stored data to an unnamed data centre. */
function unnamedDc(
  { name, copies }: NamespaceView,
  count: number,
  { opened, nodes }: DescribeView,
): KvError | undefined {
  const dcs = new Set(nodes.filter((node) => node.membership !== 'removed').map(({ dc }) => dc));
  const added = [...dcs].filter((dc) => countIn(copies, dc) === 0);
  if (!opened || added.length === 0) return undefined;
  const hintOf = (names: readonly string[]): string =>
    `--replication ${names.map((dc) => `${dc}=${count}`).join()}`;
  return new KvError(
    'KV_PLAN_REFUSED',
    `${name} has no replicas in ${added.join(' or ')}, and one count applies to every data centre: name the ones that you mean`,
    { hints: [hintOf(dcsIn(copies)), hintOf([...dcsIn(copies), ...added])] },
  );
}
