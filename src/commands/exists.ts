import { Args } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { EXIT } from '../cli/errors/exit-codes.js';
import { KEY_FLAGS, LEVEL_FLAGS } from '../cli/flags.js';
import { operationOptions, runOnKeys } from '../cli/keys/key-operations.js';
import { parseKey } from '../cli/keys/keys.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { readItem } from '../cli/output/results.js';

/** Checks whether a key exists without reading its value. */
export default class Exists extends ClientCommand {
  static override readonly summary = 'check whether a key exists (exit 0 if so, 3 if not)';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> user:1042',
    '<%= config.bin %> <%= command.id %> user:1042 -q && echo found',
  ];

  static override readonly args = {
    key: Args.string({ description: 'key to check', ignoreStdin: true, required: true }),
  };

  static override readonly flags = { ...LEVEL_FLAGS, ...NAMESPACE_FLAG, ...KEY_FLAGS };

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(Exists);
    const encoding = flags['key-encoding'];
    const key = parseKey(args.key, encoding);
    const options = operationOptions(flags);
    const items = await runOnKeys(this, {
      kind: 'exists',
      keys: [key],
      flags,
      raw,
      run: (client, one) => client.exists(one, options),
    });
    const { result } = items[0]!;
    const item = readItem(key, encoding, { result, withValue: false });
    await this.print({
      result: { items: [{ ...item, namespace: flags.namespace ?? 'default' }] },
      text: () => (flags.quiet ? '' : `${result.found ? 'yes' : 'no'}\n`),
      exit: result.found ? undefined : EXIT.notFound,
    });
  }
}
