import { ClientCommand } from '../../cli/client-command.js';
import { actOnHints, HOLDER_FLAG, TARGET_ARG } from '../../cli/hints/hint-actions.js';

/** Replays hints now. */
export default class HintsReplay extends ClientCommand {
  static override readonly summary = 'replay hints now instead of at the next scheduled attempt';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> n4',
  ];

  static override readonly args = TARGET_ARG;

  static override readonly flags = HOLDER_FLAG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(HintsReplay);
    await actOnHints(this, 'replay', { flags, target: args.node });
  }
}
