import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { fetchFormats } from '../../cli/cluster/fetch-formats.js';
import { renderUpgrade } from '../../cli/cluster/render-upgrade.js';
import { upgradeView } from '../../cli/cluster/upgrade-view.js';
import { EXIT } from '../../cli/errors/exit-codes.js';
import { missingWarnings } from '../../cli/output/envelope.js';

/** Shows the progress of a rolling upgrade. */
export default class ClusterUpgrade extends ClientCommand {
  static override readonly summary = 'show the progress of a rolling upgrade';

  static override readonly description = `Shows what each node runs, which features wait for the last node, and whether you can go back. It changes nothing: to upgrade, install the new version and use \`kv cluster restart\`.

Versions are compared by their formats and numbers. METADATA is the newest metadata format that a node supports, and DATA is the format of its directory.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --check --json',
  ];

  static override readonly flags = {
    check: Flags.boolean({
      summary: 'exit with 5 unless every node responds, is upgraded and has migrated its data',
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterUpgrade);
    const { status, responses, missing } = await this.withClient(flags, fetchFormats);
    const view = upgradeView(status.nodes, responses);
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: view,
      warnings: missingWarnings(missing),
      partial: missing,
      exit: flags.check && !view.complete ? EXIT.belowHealth : undefined,
      text: (options) => renderUpgrade(view, status, options),
    });
  }
}
