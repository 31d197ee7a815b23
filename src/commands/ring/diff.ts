import { ClientCommand } from '../../cli/client-command.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';
import { paragraphs } from '../../cli/output/paragraphs.js';
import { diffView } from '../../cli/ring/diff-view.js';
import { printFromRing } from '../../cli/ring/fetch-ring.js';
import { frameResult } from '../../cli/ring/frame-result.js';
import { renderDiff } from '../../cli/ring/render-ring-diff.js';

/** Compares the current ring with the planned one. */
export default class RingDiff extends ClientCommand {
  static override readonly summary = 'show ownership changes in the staged or running plan';

  static override readonly description =
    paragraphs(`Ranges are grouped by the nodes that lose them (FROM) and gain them (TO). SHARE is their share of the keys. A new owner streams a
range from all its current owners, not only from the one that loses it.

BYTES estimates the data to copy from current node loads across all namespaces. It is shown only for the default namespace.`);

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -n orders',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = NAMESPACE_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(RingDiff);
    await printFromRing(this, flags, (snapshot) => {
      const view = diffView(snapshot, flags.namespace);
      const { frame, moves, otherNamespaces } = view;
      return {
        result: { ...frameResult(frame), moves: moves ?? null, otherNamespaces },
        text: (options) => renderDiff(view, options),
      };
    });
  }
}
