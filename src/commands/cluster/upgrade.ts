import { setTimeout } from 'node:timers/promises';
import { Flags } from '@oclif/core';
import { ClientCommand, type ConnectionFlags } from '../../cli/client-command.js';
import { fetchFormats } from '../../cli/cluster/fetch-formats.js';
import { finishUpgrade, noticeOfFinish } from '../../cli/cluster/finish-upgrade.js';
import { renderUpgrade } from '../../cli/cluster/render-upgrade.js';
import { upgradeView } from '../../cli/cluster/upgrade-view.js';
import { EXIT, Interrupted } from '../../cli/errors/exit-codes.js';
import { missingWarnings } from '../../cli/output/envelope.js';
import { badUsage } from '../../core/errors.js';
import { quoted } from '../../stdx/nearest.js';

const NOTICE_MS = 5_000;

/** Shows the progress of a rolling upgrade. */
export default class ClusterUpgrade extends ClientCommand {
  static override readonly summary = 'show the progress of a rolling upgrade';

  static override readonly description = `Shows what each node runs, which features wait, and whether you can go back. To upgrade, install the new version, use \`kv cluster restart\`, and then --finish. Only --finish changes something.

A node is upgraded if it runs the version of this command, or of --to, and no other node runs a newer one. METADATA is the newest metadata format that a node supports, and DATA is the format of its directory.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --check --json',
    '<%= config.bin %> <%= command.id %> --check --to 0.11.0',
    '<%= config.bin %> <%= command.id %> --finish',
  ];

  static override readonly flags = {
    check: Flags.boolean({
      summary: 'exit with 5 unless every node responds, is upgraded and has migrated its data',
    }),
    finish: Flags.boolean({
      summary: 'turn the new features on, and raise the metadata format for good',
      exclusive: ['check', 'to'],
    }),
    to: Flags.string({
      helpValue: 'VERSION',
      summary: 'version that every node should have reached [default: that of this command]',
      parse: async (text) => {
        if (/^v?\d+\.\d+\.\d+$/.test(text)) return text.replace('v', '');
        throw badUsage(`--to: ${quoted(text)} is not a version: give one such as 0.11.0`);
      },
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterUpgrade);
    if (flags.finish) await this.#finish(flags);
    const { status, responses, missing } = await this.withClient(flags, fetchFormats);
    const view = upgradeView(status.nodes, responses, flags.to ?? this.config.version);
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

  async #finish(flags: ConnectionFlags): Promise<void> {
    await this.withClient(flags, async (client, signal) => {
      const { status, responses } = await fetchFormats(client);
      const notice = noticeOfFinish(upgradeView(status.nodes, responses, this.config.version));
      if (notice !== undefined) await this.#warn(notice, signal);
    }).catch((error: unknown) => {
      throw error instanceof Interrupted ? new Interrupted('that change was not made') : error;
    });
    await this.withClient(flags, finishUpgrade);
  }

  /** A prompt would stop a script that runs on a terminal, so a person gets a moment instead. */
  async #warn(notice: string, signal: AbortSignal): Promise<void> {
    const waits = process.stderr.isTTY && !this.wantsJson && !this.quiet;
    const message = waits
      ? `${notice}; press Ctrl-C within ${NOTICE_MS / 1000} s to cancel`
      : notice;
    this.warnOnce({ code: 'KV_NO_WAY_BACK', message });
    if (waits) await setTimeout(NOTICE_MS, undefined, { signal });
  }
}
