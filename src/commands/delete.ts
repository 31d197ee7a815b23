import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { EXIT } from '../cli/errors/exit-codes.js';
import { KEY_FLAGS, LEVEL_FLAGS } from '../cli/flags.js';
import { deleteKey } from '../cli/keys/delete-key.js';
import { idFacts } from '../cli/keys/id-facts.js';
import {
  operationOptions,
  requireKey,
  runBatch,
  runOnKeys,
  writeId,
} from '../cli/keys/key-operations.js';
import { parseKey } from '../cli/keys/keys.js';
import { CONDITION_FLAGS, conditionOptions, CONTEXT_FLAG } from '../cli/keys/mode-flags.js';
import { ignoreFieldsFlag } from '../cli/keys/record-flags.js';
import { renderWritten } from '../cli/keys/render-written.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { writeWarnings, writtenItem } from '../cli/output/results.js';
import { badUsage } from '../core/errors.js';

/** Deletes keys. A missing key is not an error. */
export default class Delete extends ClientCommand {
  static override readonly summary = 'delete one or more keys; a missing key is not an error';

  static override readonly description = `In a serial namespace, a condition that does not hold exits with 4. In a siblings namespace, the command reads the key and deletes the siblings that it finds.

With --batch, each input line is a key, or JSON such as {"key":"a"}; a file from \`kv export\` also works. A line fails if it names another namespace. If it names none and the cluster has several, pass -n. The output is one line of JSON for each, in order.`;

  static override readonly usage = '<%= command.id %> KEY..';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> cart:9',
    '<%= config.bin %> <%= command.id %> cart:9 cart:10 -c all',
    '<%= config.bin %> scan cart: --keys --json | <%= config.bin %> <%= command.id %> --batch',
  ];

  static override readonly args = {
    key: Args.string({
      description: 'keys to delete; with --batch, the file that lists them',
      ignoreStdin: true,
      multiple: true,
    }),
  };

  static override readonly flags = {
    ...LEVEL_FLAGS,
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    ...CONDITION_FLAGS,
    ...CONTEXT_FLAG,
    'ignore-fields': ignoreFieldsFlag({ dependsOn: ['batch'] }),
    batch: Flags.boolean({
      summary: 'read keys from a file or standard input, and print JSON Lines',
      exclusive: ['if-version', 'id', 'causal-context'],
    }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(Delete);
    const encoding = flags['key-encoding'];
    const conditions = conditionOptions(flags);
    if (flags.batch) {
      const options = { ...operationOptions(flags), ...conditions };
      this.unreadExit = EXIT.unread;
      await runBatch(
        this,
        { flags, raw, files: args.key ?? [] },
        { kind: 'delete', encoding, options },
      );
      return;
    }
    const keys = requireKey(args.key).map((text) => parseKey(text, encoding));
    if (keys.length > 1 && (conditions ?? flags['causal-context']) !== undefined)
      throw badUsage('a condition, id or context applies to one key: give only one');
    const id = conditions && writeId(flags.id);
    const options = {
      ...operationOptions(flags),
      ...conditions,
      id: id?.text,
      context: flags['causal-context'],
    };
    const items = await runOnKeys(this, {
      kind: 'delete',
      keys,
      flags,
      raw,
      id,
      run: (client, key) => deleteKey(client, key, options),
    });
    const { namespace = 'default' } = flags;
    const each = items.map(({ key, result }) => {
      const item = { ...writtenItem(key, encoding, result), namespace, ...idFacts(id, result) };
      // A single key also has its fields at the top level, as in `put`.
      return { result: { ...item, items: [item] }, warnings: writeWarnings([result]) };
    });
    await this.print({
      result:
        each.length === 1 ? each[0]!.result : { items: each.flatMap((one) => one.result.items) },
      each,
      warnings: writeWarnings(items.map(({ result }) => result)),
      text: (renderOptions) => (flags.quiet ? '' : renderWritten('deleted', items, renderOptions)),
    });
  }
}
