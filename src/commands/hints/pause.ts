import { ClientCommand } from '../../cli/client-command.js';
import { actOnHints, HOLDER_FLAG, TARGET_ARG } from '../../cli/hints/hint-actions.js';

/** Pauses hint replay. */
export default class HintsPause extends ClientCommand {
  static override readonly summary = 'pause hint replay until you resume it or the holder restarts';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> n4',
  ];

  static override readonly args = TARGET_ARG;

  static override readonly flags = HOLDER_FLAG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(HintsPause);
    await actOnHints(this, 'pause', { flags, target: args.node });
  }
}
