import { Flags, type Interfaces } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { describedEndpoint } from '../../cli/member-endpoint.js';
import { behindWarnings } from '../../cli/namespace/change-namespace.js';
import { document } from '../../cli/output/lines.js';
import { renderTable, type Column } from '../../cli/output/table.js';
import { warnOfLosses, LOSS_FLAGS, SHORTER_GRACE } from '../../cli/setting-change.js';
import { parseEdits, rangeText } from '../../core/metadata/setting-changes.js';
import { SETTING_NAMES, SETTINGS, type SettingName } from '../../core/settings.js';
import type { SettingView } from '../../core/views/setting-views.js';
import { parseDuration } from '../../stdx/duration.js';

const COLUMNS: readonly Column<SettingView>[] = [
  { title: 'SETTING', cell: (row) => row.name },
  { title: 'VALUE', cell: (row) => row.value },
  { title: 'DEFAULT', cell: (row) => row.defaultValue },
  { title: 'ALLOWED', cell: (row) => row.allowed, wide: true },
  { title: 'MEANING', cell: (row) => row.summary, drop: 1 },
];

/** What the nodes delete once it is older than the setting. */
const DELETED: Readonly<Record<string, string>> = {
  'tombstone-grace': SHORTER_GRACE,
  'hint-window': 'drops older hints, which can be the only copy of a write',
} satisfies Partial<Record<SettingName, string>>;

const SETTING_FLAGS = Object.fromEntries(
  Object.entries(SETTINGS).map(([name, row]) => [
    name,
    Flags.string({
      helpValue: row.kind === 'duration' ? 'TIME' : row.kind.toUpperCase(),
      summary: `${row.summary}: ${rangeText(row)}`,
    }),
  ]),
) as Record<SettingName, Interfaces.OptionFlag<string | undefined>>;

/** Shows or changes the settings that all nodes share. */
export default class ClusterSettings extends ClientCommand {
  static override readonly summary = 'show or change the settings of a running cluster';

  static override readonly description = `Without flags, the command lists the settings. Each flag changes one on all nodes, without a restart. The value \`default\` resets it.

A change that could lose or revive data is refused. The hint window must stay shorter than the tombstone grace, and all nodes must be up before you shorten either. The command then warns of what the nodes will delete.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --latency-target 20ms',
    '<%= config.bin %> <%= command.id %> --tombstone-grace 2d --hint-window 6h --dry-run',
    '<%= config.bin %> <%= command.id %> --value-limit default',
  ];

  static override readonly flags = {
    ...SETTING_FLAGS,
    'dry-run': Flags.boolean({ summary: 'check the change without making it', default: false }),
    ...LOSS_FLAGS,
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterSettings);
    const dryRun = flags['dry-run'];
    const values: Record<string, string> = {};
    for (const name of SETTING_NAMES) if (flags[name] !== undefined) values[name] = flags[name];
    const sets = parseEdits(values).size > 0;
    const { cluster, viewedFrom, ...view } = await this.withClient(flags, async (client) => {
      const described = await client.describe();
      const send = (isTrial: boolean) =>
        client.askNode(describedEndpoint(described), (node, ms) => {
          return node.settings({ values, dryRun: isTrial }, ms);
        });
      if (!Object.keys(DELETED).some((name) => name in values)) return await send(dryRun);
      // A dry run comes first: a refused change needs no warning.
      const tried = await send(true);
      await warnOfLosses(this, tried.settings.flatMap(lossOf), flags);
      return dryRun ? tried : await send(false);
    });
    const changes = view.settings
      .filter(({ name }) => name in values)
      .map(({ name, previous, value }) =>
        previous === undefined
          ? `${name} is already ${value}`
          : `${name} ${dryRun ? 'would change' : 'changed'} from ${previous} to ${value}`,
      );
    await this.print({
      cluster,
      viewedFrom,
      result: { dryRun, ...view },
      warnings: behindWarnings(view.behind, 'may use the old settings until then'),
      text: (options) => {
        if (!sets) return document(renderTable(COLUMNS, view.settings, options));
        return this.quiet ? '' : document([...changes, ...view.notes]);
      },
    });
  }
}

function lossOf({ name, previous = '', value, amount = Infinity }: SettingView): readonly string[] {
  const deleted = DELETED[name];
  if (deleted === undefined || amount >= (parseDuration(previous) ?? 0)) return [];
  return [`changing --${name} from ${previous} to ${value} ${deleted}`];
}
