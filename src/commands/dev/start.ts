import { BaseCommand } from '../../cli/base-command.js';
import { controlCluster, DIR_FLAG, printDevState, PROCESS_ARG } from '../../cli/dev/dev-calls.js';

/** Asks the supervisor to start one node or the router. */
export default class DevStart extends BaseCommand {
  static override readonly summary = 'start a stopped local node or router';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> n2'];

  static override readonly args = PROCESS_ARG;

  static override readonly flags = DIR_FLAG;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevStart);
    await printDevState(this, await controlCluster(flags.dir, { op: 'start', node: args.node }));
  }
}
