import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { EXIT } from '../../cli/errors/exit-codes.js';
import { KEY_FLAGS, LEVEL_FLAGS } from '../../cli/flags.js';
import { operationOptions, runOnKeys } from '../../cli/keys/key-operations.js';
import { parseKey } from '../../cli/keys/keys.js';
import { readSiblings, siblingCount, siblingLines } from '../../cli/keys/siblings.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import { getItem } from '../../cli/output/results.js';
import { showKey } from '../../cli/output/show-key.js';

/** Lists the concurrent values of a key. */
export default class SiblingsShow extends ClientCommand {
  static override readonly summary = 'show the concurrent values of a key and their context';

  static override readonly description =
    'Numbers the siblings from oldest to newest. Exits with 3 if the key has no value.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> cart:9 -n carts',
    '<%= config.bin %> <%= command.id %> cart:9 -n carts --json',
  ];

  static override readonly args = {
    key: Args.string({ description: 'key to read', ignoreStdin: true, required: true }),
  };

  static override readonly flags = {
    ...LEVEL_FLAGS,
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    hex: Flags.boolean({ summary: 'print the values as hex' }),
  };

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(SiblingsShow);
    const key = parseKey(args.key, flags['key-encoding']);
    const options = operationOptions(flags);
    const items = await runOnKeys(this, {
      kind: 'get',
      keys: [key],
      flags,
      raw,
      run: (client) => readSiblings(client, key, options),
    });
    const { result } = items[0]!;
    const { found, values, context = new Uint8Array(0) } = result;
    if (!found && !this.wantsJson) await this.note(`${showKey(key, this.noteOptions)} not found`);
    await this.print({
      result: getItem(key, flags['key-encoding'], result),
      text: (renderOptions) => {
        if (!found) return '';
        return document([
          siblingCount(key, result),
          '',
          ...siblingLines(result, flags.hex, renderOptions),
          '',
          `context ${context.toHex()}`,
          ...(values.length > 1 ? adviceLines(['kv help siblings resolve'], renderOptions) : []),
        ]);
      },
      exit: found ? undefined : EXIT.notFound,
    });
  }
}
