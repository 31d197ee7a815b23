import { Args } from '@oclif/core';
import { KEY_FLAGS, LEVEL_FLAGS } from '../cli/flags.js';
import { givenFlags } from '../cli/given-flags.js';
import { parseKey } from '../cli/keys.js';
import { NAMESPACE_FLAG } from '../cli/namespace-flags.js';
import { OperationCommand } from '../cli/operation-command.js';
import { renderWritten } from '../cli/render/written.js';
import { writeWarnings, writtenItem } from '../cli/results.js';

/** Deletes keys. A missing key is not an error. */
export default class Delete extends OperationCommand {
  static override readonly summary = 'delete one or more keys; a missing key is not an error';

  static override readonly usage = '<%= command.id %> KEY..';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> cart:9',
    '<%= config.bin %> <%= command.id %> cart:9 cart:10 -c all',
  ];

  static override readonly args = {
    key: Args.string({
      description: 'keys to delete',
      ignoreStdin: true,
      multiple: true,
      required: true,
    }),
  };

  static override readonly flags = { ...LEVEL_FLAGS, ...NAMESPACE_FLAG, ...KEY_FLAGS };

  protected readonly kind = 'delete';
  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(Delete);
    const encoding = flags['key-encoding'];
    const keys = args.key.map((text) => parseKey(text, encoding));
    this.traces = flags.trace;
    this.given = givenFlags(raw);
    const options = {
      namespace: flags.namespace,
      level: flags.consistency,
      trace: flags.trace || this.verbose,
    };
    const items = await this.withClient(flags, (client) =>
      this.runAll(keys, flags.consistency, (key) => client.delete(key, options)),
    );
    const each = items.map(({ key, result }) => {
      const item = writtenItem(key, encoding, result);
      // A single key also has its fields at the top level, as in `put`.
      return { result: { ...item, items: [item] }, warnings: writeWarnings([result]) };
    });
    await this.print({
      result:
        each.length === 1 ? each[0]!.result : { items: each.flatMap((one) => one.result.items) },
      each,
      warnings: writeWarnings(items.map(({ result }) => result)),
      text: (look) => (flags.quiet ? '' : renderWritten('deleted', items, look)),
    });
  }
}
