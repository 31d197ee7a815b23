import { BaseCommand } from '../../cli/base-command.js';
import { CONFIG_FLAG, nodeFlags, settingsOf } from '../../cli/node/node-flags.js';
import { renderTable, type Column } from '../../cli/output/table.js';

interface Row {
  readonly name: string;
  readonly value: string;
  readonly from: string;
}

const columns = (title: string): readonly Column<Row>[] => [
  { title, cell: ({ name }) => name },
  { title: 'VALUE', cell: ({ value }) => (value === '' ? '-' : value) },
  { title: 'FROM', cell: ({ from }) => from },
];

/** Validates a node's settings without starting it. */
export default class NodeConfig extends BaseCommand {
  static override readonly summary = 'validate node settings and show where each comes from';

  static override readonly description = `Takes the same flags, environment variables and file as \`kv node start\`, but does not start a node. Also shows the cache sizes and limits that the node would derive on this machine. Exits with 78 if a setting is invalid.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --config /etc/kv/n1.toml',
  ];

  static override readonly flags = { ...nodeFlags(), ...CONFIG_FLAG };

  async run(): Promise<void> {
    const { flags } = await this.parse(NodeConfig);
    const { describeSettings } = await import('../../node/io/config/describe-settings.js');
    const { settings, derived } = await describeSettings(settingsOf(flags, process.env));
    await this.print({
      result: { settings, derived },
      text: (options) =>
        `${[...renderTable(columns('SETTING'), settings, options), '', ...renderTable(columns('DERIVED'), derived, options)].join('\n')}\n`,
    });
  }
}
