import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { confirmByName } from '../../cli/confirm.js';
import { actOnHints, hintsFor, HOLDER_FLAG } from '../../cli/hints/hint-actions.js';
import { formatSize } from '../../stdx/size.js';

/** Deletes stored hints. */
export default class HintsPurge extends ClientCommand {
  static override readonly summary = 'delete the hints for a node and mark their ranges for repair';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n4',
    '<%= config.bin %> <%= command.id %> n4 --confirm n4',
  ];

  static override readonly args = {
    node: Args.string({
      description: 'name or id of the node that missed writes',
      ignoreStdin: true,
      required: true,
    }),
  };

  static override readonly flags = {
    ...HOLDER_FLAG,
    confirm: Flags.string({
      helpValue: 'NAME',
      summary: 'confirm without a prompt by giving the node name',
    }),
    'no-input': Flags.boolean({ summary: 'never prompt' }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(HintsPurge);
    const { count, bytes } = await this.withClient(flags, (client) =>
      hintsFor(client, args.node, flags.holder),
    );
    const size = count === 0 ? '' : ` (${formatSize(bytes)})`;
    const where = flags.holder === undefined ? '' : ` on ${flags.holder}`;
    await confirmByName({
      name: args.node,
      what:
        `${count === 1 ? '1 hint' : `${count} hints`}${size}${where} for ${args.node} will be deleted: the node will lack these writes until it is repaired. ` +
        'Writes acknowledged only by a hint (level any) will be permanently lost.',
      given: flags.confirm,
      interactive: this.mayPrompt(flags),
    });
    await actOnHints(this, 'purge', { flags, target: args.node });
  }
}
