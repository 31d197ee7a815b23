import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { EXIT } from '../cli/errors/exit-codes.js';
import { durationFlag, KEY_FLAGS, LEVEL_FLAGS, pathFlag } from '../cli/flags.js';
import { idFacts } from '../cli/keys/id-facts.js';
import {
  operationOptions,
  requireKey,
  runBatch,
  runOnKeys,
  writeId,
} from '../cli/keys/key-operations.js';
import { parseKey } from '../cli/keys/keys.js';
import {
  CONDITION_FLAGS,
  conditionOptions,
  CONTEXT_FLAG,
  IF_ABSENT_FLAG,
} from '../cli/keys/mode-flags.js';
import { ignoreFieldsFlag } from '../cli/keys/record-flags.js';
import { renderWritten } from '../cli/keys/render-written.js';
import { readValue } from '../cli/keys/value-input.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { writeWarnings, writtenItem } from '../cli/output/results.js';
import { ttlRefusal } from '../core/version/time-to-live.js';
import { isPrintable } from '../stdx/inert-text.js';

/** Writes one key. */
export default class Put extends ClientCommand {
  static override readonly summary = 'write the value of a key';

  static override readonly description = `The value comes from VALUE, --value or --file. A VALUE of - reads standard input.

If you give no value, the command reads a pipe or file on standard input. It rejects a file that has already been partly read, as in a shell loop.

In scripts, use --value="$v". It stores the variable literally, even if it is empty, is - or starts with -.

In a serial namespace, a condition that does not hold exits with 4. In a siblings namespace, a put without --causal-context adds a sibling.

With --batch, each input line is JSON such as {"key":"a","value":"b","ttl":"1h"}; a file from \`kv export\` also works. A line fails if it has an unknown field, or names another namespace. The output is one line of JSON for each, in order.`;

  static override readonly usage = '<%= command.id %> KEY [VALUE]';

  static override readonly examples = [
    `<%= config.bin %> <%= command.id %> cart:9 '{"n":1}'`,
    '<%= config.bin %> <%= command.id %> cart:9 - -c all < cart.json',
    '<%= config.bin %> <%= command.id %> photo:7 --file photo.jpg',
    '<%= config.bin %> <%= command.id %> session:5 secret --ttl 1h',
    '<%= config.bin %> <%= command.id %> dash --value=-',
    '<%= config.bin %> <%= command.id %> owner:7 ada --if-absent -n accounts',
    '<%= config.bin %> <%= command.id %> --batch changes.jsonl',
  ];

  static override readonly args = {
    key: Args.string({
      description: 'key to write; with --batch, the file to read',
      ignoreStdin: true,
    }),
    value: Args.string({
      description: 'value to write; - reads standard input',
      ignoreStdin: true,
    }),
  };

  static override readonly flags = {
    ...LEVEL_FLAGS,
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    ...IF_ABSENT_FLAG,
    ...CONDITION_FLAGS,
    ...CONTEXT_FLAG,
    'ignore-fields': ignoreFieldsFlag({ dependsOn: ['batch'] }),
    batch: Flags.boolean({
      summary: 'read JSON Lines from a file or standard input, and print JSON Lines',
      exclusive: ['value', 'file', 'if-version', 'id', 'causal-context'],
    }),
    value: Flags.string({
      helpValue: 'TEXT',
      summary: 'literal value, even if it is - or empty',
    }),
    file: pathFlag({ summary: 'read the value from this file' }),
    ttl: durationFlag({
      summary: "time to live [default: the namespace's setting]",
    }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(Put);
    const encoding = flags['key-encoding'];
    const conditions = conditionOptions(flags);
    const ttlMs = flags.ttl;
    // Validate first, because reading the value may block on standard input.
    const refusal = ttlMs === undefined ? undefined : ttlRefusal(ttlMs, Date.now());
    if (refusal !== undefined) throw refusal;
    if (flags.batch) {
      const options = { ...operationOptions(flags), ...conditions, ttlMs };
      this.unreadExit = EXIT.unread;
      await runBatch(
        this,
        { flags, raw, files: [args.key, args.value] },
        { kind: 'put', encoding, options },
      );
      return;
    }
    const key = parseKey(requireKey(args.key), encoding);
    const value = await readValue(
      { argument: args.value, literal: flags.value, file: flags.file },
      { fd: 0, open: () => process.stdin },
      async (line) => {
        if (!this.wantsJson) await this.note(line);
      },
    );
    const operands = typedValue(args.value, flags.value ?? flags.file) ?? false;
    const id = conditions && writeId(flags.id);
    const options = {
      ...operationOptions(flags),
      ...conditions,
      id: id?.text,
      context: flags['causal-context'],
      ttlMs,
    };
    const items = await runOnKeys(this, {
      kind: 'put',
      keys: [key],
      flags,
      raw,
      id,
      operands,
      run: (client, one) => client.put(one, value, options),
    });
    const { result } = items[0]!;
    await this.print({
      result: {
        ...writtenItem(key, encoding, result),
        bytes: value.length,
        ttlMs,
        ...idFacts(id, result),
      },
      warnings: writeWarnings([result]),
      text: (renderOptions) => (flags.quiet ? '' : renderWritten('written', items, renderOptions)),
    });
  }
}

/** Maximum length of a value repeated in a suggested command. */
const REPEATED = 200;

/**
 * Returns the value argument for a suggested command: empty if a flag carries it, undefined if it
 * cannot be repeated.
 */
function typedValue(
  argument: string | undefined,
  flag: string | undefined,
): readonly string[] | undefined {
  const text = flag ?? argument;
  if (text === undefined || text.length > REPEATED) return undefined;
  if (text !== '' && !isPrintable(text)) return undefined;
  if (flag !== undefined) return [];
  return text === '-' ? undefined : [text];
}
