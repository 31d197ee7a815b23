import { BaseCommand } from '../../cli/base-command.js';
import { callSupervisor } from '../../cli/dev/control-socket.js';
import { clusterDir, DIR_FLAG, printDevState, recordedState } from '../../cli/dev/dev-calls.js';
import { devPaths } from '../../cli/dev/dev-dir.js';

/** Lists the processes of the local cluster. */
export default class DevStatus extends BaseCommand {
  static override readonly summary = 'show the processes of the local cluster';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = DIR_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(DevStatus);
    const { socket } = devPaths(clusterDir(flags.dir));
    const state = await callSupervisor(socket, { op: 'status' });
    await printDevState(this, state ?? recordedState(flags.dir));
  }
}
