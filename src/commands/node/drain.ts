import { ClientCommand } from '../../cli/client-command.js';
import { setDrained } from '../../cli/node/drain-nodes.js';
import { HOST_FLAG, nodeArg, targetOf } from '../../cli/node/node-target.js';

/** Moves a node's clients to other nodes. */
export default class NodeDrain extends ClientCommand {
  static override readonly summary = 'move clients off a node before you stop it';

  static override readonly description =
    'The node finishes in-flight requests and rejects new ones with KV_NOT_READY, so clients switch to other nodes. It reports not ready at /readyz. It remains a replica, so it misses no writes and needs no hints. To undo the drain, run `kv node resume` or restart the node. The command is refused (exit 6) if no other node accepts clients, and warns if `kv node safe-to-stop` would refuse the node. With --host, it drains all nodes of a machine that are up, and needs a node on another machine to accept clients.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n2',
    '<%= config.bin %> <%= command.id %> --host m3',
  ];

  static override readonly args = nodeArg('node name or id');

  static override readonly flags = HOST_FLAG;

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeDrain);
    await setDrained(this, targetOf(args.node, flags.host), { drained: true, flags });
  }
}
