import { ClientCommand } from '../../cli/client-command.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';
import { paragraphs } from '../../cli/output/paragraphs.js';
import { balanceView } from '../../cli/ring/balance-view.js';
import { printFromRing } from '../../cli/ring/fetch-ring.js';
import { frameResult } from '../../cli/ring/frame-result.js';
import { renderBalance } from '../../cli/ring/render-ring-balance.js';

/** Shows the ring's balance. */
export default class RingBalance extends ClientCommand {
  static override readonly summary = 'show how evenly keys are distributed, now and as planned';

  static override readonly description =
    paragraphs(`HOLDS is the share of keys that a node stores. OF MEAN divides that share by the mean of the node's rack, or of its data centre if
there is only one rack. Replicas go to distinct racks, so shares can be even only within a rack. The AFTER columns show the ring after
the staged or running plan.`);

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -n orders -o wide',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  static override readonly flags = NAMESPACE_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(RingBalance);
    await printFromRing(this, flags, (snapshot) => {
      const view = balanceView(snapshot, flags.namespace);
      const { frame, ...balance } = view;
      return {
        result: { ...frameResult(frame), ...balance },
        text: (options) => renderBalance(view, options),
      };
    });
  }
}
