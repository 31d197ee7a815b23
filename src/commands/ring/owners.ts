import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { KEY_FLAGS } from '../../cli/flags.js';
import { parseKey } from '../../cli/keys/keys.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';
import { ownersFacts } from '../../cli/output/results.js';
import { cleanText } from '../../cli/output/show-key.js';
import { fetchOwners } from '../../cli/ring/fetch-owners.js';
import { renderOwners } from '../../cli/ring/render-owners.js';

/** Shows a key's replicas and the record on each. */
export default class RingOwners extends ClientCommand {
  static override readonly summary = 'show which nodes own a key and the version on each';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> user:1042',
    '<%= config.bin %> <%= command.id %> user:1042 --offline',
    '<%= config.bin %> <%= command.id %> user:1042 -n orders',
  ];

  static override readonly args = {
    key: Args.string({ description: 'key to look up', ignoreStdin: true, required: true }),
  };

  static override readonly flags = {
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    offline: Flags.boolean({ summary: 'use only the ring; do not contact the replicas' }),
  };

  protected override readonly describesFirst = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(RingOwners);
    const key = parseKey(args.key, flags['key-encoding']);
    const { offline, namespace } = flags;
    const { view, refusal } = await this.withClient(flags, (client) =>
      fetchOwners((ringOnly) => client.owners(key, { offline: ringOnly, namespace }), offline),
    );
    if (refusal !== undefined)
      await this.note(`the copies are not shown: ${cleanText(refusal.message)}`);
    await this.print({
      ...ownersFacts(view, flags['key-encoding']),
      text: (options) => renderOwners(view, { offline: offline || refusal !== undefined }, options),
    });
  }
}
