import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { confirmByName } from '../../cli/confirm.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import type { RenderOptions } from '../../cli/output/render-options.js';
import { cleanText } from '../../cli/output/show-key.js';
import { changeTopology, withPlan } from '../../cli/rebalance/plan-workflow.js';
import { NO_INPUT_FLAG } from '../../cli/rebalance/topology-flags.js';
import type { StatusView } from '../../core/views/status-views.js';
import { namesText } from '../../stdx/wording.js';

/** Replaces the voters after a majority of them is permanently lost. */
export default class ClusterRecover extends ClientCommand {
  static override readonly summary = 'choose new voters after permanently losing a majority';

  static override readonly description = `Without a voter majority, a cluster still serves data but cannot run plans or change namespaces. If you can restart the lost voters, do that instead.

All live nodes must agree on the new voters, which are chosen from among them. Metadata changes known only to the lost voters are discarded. A lost voter that returns with such changes is rejected and must start with an empty directory; other nodes rejoin normally. After recovery, remove, replace or forget the lost nodes.

Recovery is refused (exit 6) if a voter majority may still be alive. It is also refused unless more than half of all nodes are up. --minority overrides this second check: use it only if the other nodes are gone, never if they are just unreachable.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --dry-run',
    '<%= config.bin %> <%= command.id %> --confirm CLUSTER',
  ];

  static override readonly flags = {
    ...NO_INPUT_FLAG,
    'dry-run': Flags.boolean({
      helpGroup: 'SAFETY',
      summary: 'only check whether recovery is allowed; exit 6 if not',
    }),
    minority: Flags.boolean({
      helpGroup: 'SAFETY',
      summary: 'recover even if half or more of the nodes are lost',
    }),
    confirm: Flags.string({
      helpGroup: 'SAFETY',
      helpValue: 'NAME',
      summary: 'confirm without a prompt by giving the cluster name',
    }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterRecover);
    await withPlan(this, flags, async (session) => {
      const { client, described } = session;
      const change = { action: 'recover', isMinorityMeant: flags.minority } as const;
      await changeTopology(session, change, { dryRun: true });
      const before = await client.status();
      const lost = lostVoters(before);
      const dryRun = flags['dry-run'];
      if (!dryRun) {
        await confirmByName({
          name: described.cluster,
          what: `This abandons ${lostText(before)}: metadata changes known only to them will be permanently lost.`,
          given: flags.confirm,
          interactive: this.mayPrompt(flags),
        });
        await changeTopology(session, change);
      }
      const after = dryRun ? before : await client.status();
      const voters = after.nodes.filter(({ voter }) => voter).map(({ name }) => name);
      await this.print({
        cluster: after.cluster,
        viewedFrom: after.viewedFrom,
        result: { dryRun, lost, voters, epoch: after.ring.epoch },
        text: (options) =>
          this.quiet
            ? ''
            : dryRun
              ? `Ready: ${lostText(before)} would be abandoned. Nothing was changed.\n`
              : recoveredText(voters, after, options),
      });
    });
  }
}

function downNodes({ nodes }: StatusView): readonly string[] {
  return nodes.filter(({ liveness }) => liveness === 'down').map(({ name }) => name);
}

function lostVoters({ nodes }: StatusView): readonly string[] {
  return nodes
    .filter(({ voter, liveness }) => voter && liveness === 'down')
    .map(({ name }) => name);
}

/** After a rollback, the voters may all be up, and wait for a member that does not vote. */
function lostText(status: StatusView): string {
  const voters = lostVoters(status);
  return cleanText(
    voters.length > 0
      ? `the voters ${voters.join(' ')}`
      : `the nodes ${namesText(downNodes(status))}`,
  );
}

function recoveredText(
  voters: readonly string[],
  after: StatusView,
  options: RenderOptions,
): string {
  const done = `Recovered: the voters are ${cleanText(voters.join(' '))}.`;
  const down = cleanText(namesText(downNodes(after)));
  if (down === '') return document([done]);
  const help = adviceLines(['kv help node replace', 'kv help node remove'], options);
  if (after.ranges.noQuorum === 0)
    return document([done, `Next, replace or remove each of ${down}.`, ...help]);
  return document([
    done,
    `${after.ranges.noQuorum} ranges have too few intact owners left to stream from a quorum. Data stored only on lost nodes is gone. Next:`,
    '  1. start a new node with --join for each lost one; it may have the same name',
    `  2. replace each of ${down} with --forget --stage`,
    '  3. commit the plan',
    'To continue with fewer nodes, remove the lost ones with the same flags, and commit with --checks enabled.',
    ...help,
  ]);
}
