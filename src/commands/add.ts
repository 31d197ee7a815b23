import { Args } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { durationFlag, KEY_FLAGS, LEVEL_FLAGS } from '../cli/flags.js';
import { idFacts } from '../cli/keys/id-facts.js';
import { operationOptions, runOnKeys, writeId } from '../cli/keys/key-operations.js';
import { parseKey } from '../cli/keys/keys.js';
import { ID_FLAG, integerIn } from '../cli/keys/mode-flags.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { writeWarnings, writtenItem } from '../cli/output/results.js';

/** Adds to a counter and prints its new value. */
export default class Add extends ClientCommand {
  static override readonly summary = 'add to a counter in a serial namespace';

  static override readonly description = `Prints the new value. A counter is a signed 64-bit integer stored as decimal text, and a missing key counts as 0.

Exits with 76 if the outcome is unknown. Repeat the command with the --id that the error shows, so that the amount is added only once.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> visits 1 -n accounts',
    "<%= config.bin %> <%= command.id %> '{bob}:balance' -25 --id invoice-1042 -n accounts",
  ];

  static override readonly args = {
    key: Args.string({ description: 'key of the counter', ignoreStdin: true, required: true }),
    amount: Args.string({
      description: 'integer to add; may be negative',
      ignoreStdin: true,
      required: true,
    }),
  };

  static override readonly flags = {
    ...LEVEL_FLAGS,
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    ...ID_FLAG,
    ttl: durationFlag({ summary: 'time to live [default: an existing counter keeps its expiry]' }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(Add);
    const encoding = flags['key-encoding'];
    const key = parseKey(args.key, encoding);
    const amount = integerIn(args.amount);
    const id = writeId(flags.id);
    const options = { ...operationOptions(flags), ttlMs: flags.ttl, id: id.text };
    const items = await runOnKeys(this, {
      kind: 'add',
      keys: [key],
      flags,
      raw,
      id,
      run: (client) => client.add(key, amount, options),
    });
    const { result } = items[0]!;
    await this.print({
      // A JSON number cannot hold every 64-bit integer.
      result: {
        ...writtenItem(key, encoding, result),
        value: String(result.value),
        ...idFacts(id, result),
      },
      warnings: writeWarnings([result]),
      text: () => `${result.value}\n`,
    });
  }
}
