import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';
import { paragraphs } from '../../cli/output/paragraphs.js';
import { printFromRing } from '../../cli/ring/fetch-ring.js';
import { frameResult } from '../../cli/ring/frame-result.js';
import { rangesView } from '../../cli/ring/ranges-view.js';
import { renderRanges } from '../../cli/ring/render-ring-ranges.js';

/** Lists the ranges of one node or all. */
export default class RingRanges extends ClientCommand {
  static override readonly summary = 'list ranges and their owners, for one node or all';

  static override readonly description =
    paragraphs(`KIND is the node's role for a range. OWNERS lists all its replicas, primary first.

While a plan is staged or running, THEN is the node's role afterwards, and CHANGE shows which nodes lose (-) and gain (+) the range.
Ranges are split at the tokens of joining nodes.`);

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n2',
    '<%= config.bin %> <%= command.id %> --moving',
    '<%= config.bin %> <%= command.id %> n2 -n orders --json',
  ];

  static override readonly args = {
    node: Args.string({ description: 'node name [default: all nodes]', ignoreStdin: true }),
  };

  static override readonly flags = {
    ...NAMESPACE_FLAG,
    moving: Flags.boolean({ summary: 'only ranges that the staged or running plan moves' }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(RingRanges);
    const { moving, namespace } = flags;
    await printFromRing(this, flags, (snapshot) => {
      const view = rangesView(snapshot, { node: args.node, namespace, moving });
      const { frame, ...rest } = view;
      return {
        result: { ...frameResult(frame), ...rest },
        text: (options) => renderRanges(view, { moving }, options),
      };
    });
  }
}
