import { ClientCommand } from '../../cli/client-command.js';
import { renderHints } from '../../cli/render/hints.js';
import { hintsFacts } from '../../cli/results.js';

/** Lists stored hints. */
export default class HintsList extends ClientCommand {
  static override readonly summary = 'list hints for nodes that missed writes, and their holders';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(HintsList);
    const view = await this.withClient(flags, (client) => client.status());
    await this.print({ ...hintsFacts(view), text: (look) => renderHints(view, look) });
  }
}
