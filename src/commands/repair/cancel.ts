import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { cancelRepair } from '../../cli/repair/follow-repair.js';

/** Stops a repair. */
export default class RepairCancel extends ClientCommand {
  /** An older form of `kv job cancel`. */
  static override readonly hidden = true;

  static override readonly summary = 'cancel a repair, keeping finished work';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> r-7c1e'];

  static override readonly args = {
    repair: Args.string({
      description: 'repair id, as shown by kv job list',
      ignoreStdin: true,
      required: true,
    }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(RepairCancel);
    await this.print(await this.withClient(flags, (client) => cancelRepair(client, args.repair)));
  }
}
