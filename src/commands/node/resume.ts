import { DrainCommand } from '../../cli/node/drain-nodes.js';
import { HOST_FLAG, nodeArg, targetOf } from '../../cli/node/node-target.js';

/** Lets a drained node accept clients again. */
export default class NodeResume extends DrainCommand {
  static override readonly summary = 'let a drained node accept clients again';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n2',
    '<%= config.bin %> <%= command.id %> --host m3',
  ];

  static override readonly args = nodeArg('node name or id');

  static override readonly flags = HOST_FLAG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeResume);
    await this.turn(false, flags, targetOf(args.node, flags.host));
  }
}
