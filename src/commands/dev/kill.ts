import { BaseCommand } from '../../cli/base-command.js';
import { controlCluster, DIR_FLAG, printDevState, PROCESS_ARG } from '../../cli/dev/dev-calls.js';

/** Asks the supervisor to kill one node or the router. */
export default class DevKill extends BaseCommand {
  static override readonly summary = 'kill a local node or router to simulate a crash (SIGKILL)';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> n2'];

  static override readonly args = PROCESS_ARG;

  static override readonly flags = DIR_FLAG;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevKill);
    await printDevState(this, await controlCluster(flags.dir, { op: 'kill', node: args.node }));
  }
}
