import { DRAIN_ARGS, DrainCommand } from '../../cli/drain-command.js';

/** Moves a node's clients to other nodes. */
export default class NodeDrain extends DrainCommand {
  static override readonly summary = 'move clients off a node before you stop it';

  static override readonly description =
    'The node finishes in-flight requests and rejects new ones with KV_NOT_READY, so clients switch to other nodes. It reports not ready at /readyz. It remains a replica, so it misses no writes and needs no hints. To undo the drain, run `kv node resume` or restart the node. The command is refused (exit 6) if no other node accepts clients.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> n2'];

  static override readonly args = DRAIN_ARGS;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeDrain);
    await this.turn(true, flags, args.node);
  }
}
