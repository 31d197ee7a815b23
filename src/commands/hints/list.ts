import { ClientCommand } from '../../cli/client-command.js';
import { onlyHintsFor, TARGET_ARG } from '../../cli/hints/hint-actions.js';
import { renderHints } from '../../cli/hints/render-hints.js';
import { hintsFacts } from '../../cli/output/results.js';

/** Lists stored hints. */
export default class HintsList extends ClientCommand {
  static override readonly summary = 'list hints for nodes that missed writes, and their holders';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> n4',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly args = TARGET_ARG;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(HintsList);
    const query = { about: args.node, complete: this.wantsJson };
    const status = await this.withClient(flags, (client) => client.status(query));
    const view = args.node === undefined ? status : onlyHintsFor(status, args.node);
    await this.print({ ...hintsFacts(view), text: (options) => renderHints(view, options) });
  }
}
