import { ClientCommand } from '../../cli/client-command.js';
import { renderCluster } from '../../cli/cluster/render-cluster.js';

/** Shows the cluster's metadata. */
export default class ClusterShow extends ClientCommand {
  static override readonly summary = 'show the cluster id, epoch, members, voters and plan';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterShow);
    const { view, replicationFactor } = await this.withClient(flags, async (client) => {
      const [status, described] = await Promise.all([client.status(), client.describe()]);
      return { view: status, replicationFactor: described.replicationFactor };
    });
    const { cluster, clusterId, viewedFrom, atMs, ring, voters, staged, plan } = view;
    const members = view.nodes.map(({ nodeId, name, membership, liveness, voter }) => {
      return { nodeId, name, membership, liveness, voter };
    });
    const { epoch, hash } = ring;
    const { opened } = view;
    await this.print({
      cluster,
      viewedFrom,
      atMs,
      result: { clusterId, epoch, hash, opened, replicationFactor, members, voters, staged, plan },
      text: (options) => renderCluster(view, replicationFactor, options),
    });
  }
}
