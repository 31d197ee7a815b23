import { ClientCommand } from '../../cli/client-command.js';
import { setDrained } from '../../cli/node/drain-nodes.js';
import { HOST_FLAG, nodeArg, targetOf } from '../../cli/node/node-target.js';

/** Lets a drained node accept clients again. */
export default class NodeResume extends ClientCommand {
  static override readonly summary = 'let a drained node accept clients again';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n2',
    '<%= config.bin %> <%= command.id %> --host m3',
  ];

  static override readonly args = nodeArg('node name or id');

  static override readonly flags = HOST_FLAG;

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeResume);
    await setDrained(this, targetOf(args.node, flags.host), { drained: false, flags });
  }
}
