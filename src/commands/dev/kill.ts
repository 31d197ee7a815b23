import { DevCommand, DIR_FLAG, PROCESS_ARG } from '../../cli/dev/dev-calls.js';

/** Asks the supervisor to kill one node or the router. */
export default class DevKill extends DevCommand {
  static override readonly summary = 'kill a local node or router to simulate a crash (SIGKILL)';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> n2'];

  static override readonly args = PROCESS_ARG;

  static override readonly flags = DIR_FLAG;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevKill);
    await this.printState(await this.callSupervisor(flags.dir, { op: 'kill', node: args.node }));
  }
}
