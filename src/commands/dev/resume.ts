import { BaseCommand } from '../../cli/base-command.js';
import { controlCluster, DIR_FLAG, printDevState, PROCESS_ARG } from '../../cli/dev/dev-calls.js';

/** Asks the supervisor to resume one node or the router. */
export default class DevResume extends BaseCommand {
  static override readonly summary = 'resume a paused local node or router (SIGCONT)';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> n2'];

  static override readonly args = PROCESS_ARG;

  static override readonly flags = DIR_FLAG;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevResume);
    await printDevState(this, await controlCluster(flags.dir, { op: 'resume', node: args.node }));
  }
}
