import { ClientCommand } from '../../cli/client-command.js';
import { actOnHints, HOLDER_FLAG, TARGET_ARG } from '../../cli/hints/hint-actions.js';

/** Resumes hint replay. */
export default class HintsResume extends ClientCommand {
  static override readonly summary = 'resume hint replay immediately';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> n4',
  ];

  static override readonly args = TARGET_ARG;

  static override readonly flags = HOLDER_FLAG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(HintsResume);
    await actOnHints(this, 'resume', { flags, target: args.node });
  }
}
