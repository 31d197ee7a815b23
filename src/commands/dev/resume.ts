import { DevCommand, DIR_FLAG, PROCESS_ARG } from '../../cli/dev/dev-calls.js';

/** Asks the supervisor to resume one node or the router. */
export default class DevResume extends DevCommand {
  static override readonly summary = 'resume a paused local node or router (SIGCONT)';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> n2'];

  static override readonly args = PROCESS_ARG;

  static override readonly flags = DIR_FLAG;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(DevResume);
    await this.printState(await this.callSupervisor(flags.dir, { op: 'resume', node: args.node }));
  }
}
