import { Flags } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { confirmByName, hasUser } from '../../cli/confirm.js';
import { CONFIG_FLAG, nodeFlags, settingsOf } from '../../cli/node/node-flags.js';
import { startAgain } from '../../cli/node/start-again.js';
import { terminalText } from '../../cli/output/terminal-text.js';
import { badUsage } from '../../core/errors.js';
import { leaveClusterWorker } from '../../host/supervised.js';

/** Runs a storage node in this process until a signal stops it. */
export default class NodeStart extends BaseCommand {
  static override readonly summary = 'run a storage node in this process';

  static override readonly description = `Start the first node of a cluster with --init and every other node with --join. On a restart, you can keep or omit these flags: the data directory identifies the node, and --init does not create another cluster. With an empty directory, --init first listens for 5 seconds, and refuses if a cluster expects a member at this address.

To use the same command on every node, pass both --init and --join. The nodes form one cluster once all nodes listed in --join are up. If one of them is already in a cluster, a node with an empty directory joins that cluster.

The first write fixes which nodes own data, so pass --initial-nodes to refuse writes until that many have joined. To correct the number, restart any node with the right one.

A node that joins a cluster with data waits until \`kv node join\` admits it, unless keys lack replicas or you pass --commit.

To bring back a lost cluster, start each of its nodes under its old name with --restore and an empty directory. The nodes form a new cluster, which accepts clients once all of them are restored. Later starts ignore the flag.

To listen beyond loopback, a node needs a certificate and a cluster that requires logins, or else --insecure.

Each setting can be a flag, an environment variable (such as KV_NODE_NAME) or a key in the --config TOML file. Flags override variables, and variables override the file.

SIGTERM or SIGINT drains and stops the node; a second signal stops it immediately. SIGHUP reloads the log level.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --init --initial-nodes 3 --name n1 --listen 127.0.0.1:7401 --data-dir ./n1',
    '<%= config.bin %> <%= command.id %> --join 127.0.0.1:7401 --name n2 --listen 127.0.0.1:7402 --data-dir ./n2',
    '<%= config.bin %> <%= command.id %> --join 127.0.0.1:7401 --commit --name n4 --listen 127.0.0.1:7404 --data-dir ./n4',
    '<%= config.bin %> <%= command.id %> --init --join n1:7400,n2:7400,n3:7400 --initial-nodes 3 --name n1 --listen 0.0.0.0:7400 --advertise n1 --tls-dir /etc/kv/tls',
    '<%= config.bin %> <%= command.id %> --name n7 --restore s3://backups/prod --backup 20260301-020000-9f3a --join 10.0.0.1:7400',
    '<%= config.bin %> <%= command.id %> --config /etc/kv/n1.toml',
  ];

  static override readonly flags = {
    ...nodeFlags(),
    ...CONFIG_FLAG,
    commit: Flags.boolean({
      helpGroup: 'NODE',
      summary: 'when joining a cluster with data, start the join plan if nothing else is staged',
    }),
    'accept-loss': Flags.boolean({
      helpGroup: 'DAMAGE',
      summary: 'start even though a damaged store has lost data; recover what other replicas have',
    }),
    'accept-rollback': Flags.boolean({
      helpGroup: 'DAMAGE',
      summary: 'start from an old disk image or snapshot; recover what other replicas have',
    }),
    confirm: Flags.string({
      helpGroup: 'DAMAGE',
      helpValue: 'NAME',
      summary: 'confirm a loss or rollback without a prompt by giving the node name',
    }),
  };

  async run(): Promise<void> {
    await leaveClusterWorker();
    const { flags } = await this.parse(NodeStart);
    const acceptRollback = flags['accept-rollback'];
    const accepts = acceptRollback || flags['accept-loss'];
    if (flags.confirm !== undefined && !accepts)
      throw badUsage('--confirm needs --accept-loss or --accept-rollback');
    const { runNode } = await import('../../node/io/run-node.js');
    const end = await runNode({
      settings: () => settingsOf(flags, process.env),
      release: this.config.version,
      waiting: {
        commit: flags.commit,
        print: (text) => {
          process.stderr.write(terminalText(`${text}\n`, process.stderr));
        },
      },
      startAgain: (settings, dataDir) => startAgain(settings, { dataDir, file: flags.config }),
      acceptRollback,
      confirmLoss: accepts
        ? (name, dataDir): Promise<void> =>
            confirmLoss({ name, dataDir, acceptRollback, given: flags.confirm })
        : undefined,
    });
    switch (end.kind) {
      case 'drained':
        return;
      case 'left':
        await this.note(`${end.error.message}.`);
        process.exit(0);
        break;
      case 'forced':
        // A second signal means that work in progress should be abandoned.
        process.exit(end.signal === 'SIGINT' ? 130 : 143);
        break;
      case 'failed':
        await this.printFailure(this.failureOf(end.error));
        process.exit(end.error.row.exit);
    }
  }
}

/** @throws KvError KV_NOT_CONFIRMED */
async function confirmLoss(node: {
  readonly name: string;
  readonly dataDir: string;
  readonly acceptRollback: boolean;
  readonly given: string | undefined;
}): Promise<void> {
  await confirmByName({
    ...node,
    what: node.acceptRollback
      ? `Everything that ${node.name} stored after the image in ${node.dataDir} was taken will be permanently lost unless another node has it. First make sure that no newer data directory of ${node.name} exists.`
      : `Data missing from the store of ${node.name} in ${node.dataDir} will be permanently lost unless another replica has it. First check the cluster status: make sure no other node is recovering or down.`,
    interactive: hasUser(),
  });
}
