import { BaseCommand } from '../../cli/base-command.js';
import { CONFIG_FLAG, nodeFlags, settingsOf } from '../../cli/node-flags.js';
import { renderTable, type Column } from '../../cli/table.js';

interface Row {
  readonly name: string;
  readonly value: string;
  readonly from: string;
}

const COLUMNS: readonly Column<Row>[] = [
  { title: 'SETTING', cell: ({ name }) => name },
  { title: 'VALUE', cell: ({ value }) => (value === '' ? '-' : value) },
  { title: 'FROM', cell: ({ from }) => from },
];

/** Validates a node's settings without starting it. */
export default class NodeConfig extends BaseCommand {
  static override readonly summary = 'validate node settings and show where each comes from';

  static override readonly description = `Takes the same flags, environment variables and file as \`kv node start\`, but does not start a node. Exits with 78 if a setting is invalid.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --config /etc/kv/n1.toml',
  ];

  static override readonly flags = { ...nodeFlags(), ...CONFIG_FLAG };

  async run(): Promise<void> {
    const { flags } = await this.parse(NodeConfig);
    const { describeSettings } = await import('../../node/io/config/describe-settings.js');
    const settings = await describeSettings(settingsOf(flags, process.env));
    await this.print({
      result: { settings },
      text: (look) => `${[...renderTable(COLUMNS, settings, look)].join('\n')}\n`,
    });
  }
}
