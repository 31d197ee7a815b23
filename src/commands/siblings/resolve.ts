import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { durationFlag, KEY_FLAGS, LEVEL_FLAGS, pathFlag } from '../../cli/flags.js';
import { givenFlags, readFlags } from '../../cli/keys/given-flags.js';
import { operationOptions, runOnKeys } from '../../cli/keys/key-operations.js';
import { parseKey } from '../../cli/keys/keys.js';
import { CONTEXT_FLAG } from '../../cli/keys/mode-flags.js';
import { renderWritten } from '../../cli/keys/render-written.js';
import { readSiblings, siblingCount } from '../../cli/keys/siblings.js';
import { readValue } from '../../cli/keys/value-input.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';
import { writeWarnings, writtenItem } from '../../cli/output/results.js';
import { keyCommand, showKey } from '../../cli/output/show-key.js';
import type { GetResult } from '../../client/get-result.js';
import { badUsage, KvError } from '../../core/errors.js';
import { equalBytes } from '../../stdx/bytes.js';

/** The number of a sibling, or a new value. */
type Choice = number | Uint8Array;

/** Replaces the siblings of a key with one value. */
export default class SiblingsResolve extends ClientCommand {
  static override readonly summary = 'replace the siblings of a key with one value';

  static override readonly description = `Replaces the siblings that you have seen. Pass the context that \`kv siblings show\` printed with them as --causal-context.

If the key has been written since, --value and --file leave the newer siblings in place, and --keep exits with 4.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> cart:9 --keep 2 --causal-context "$context" -n carts',
    `<%= config.bin %> <%= command.id %> cart:9 --value '["milk","tea"]' --causal-context "$context" -n carts`,
  ];

  static override readonly args = {
    key: Args.string({ description: 'key to resolve', ignoreStdin: true, required: true }),
  };

  static override readonly flags = {
    ...LEVEL_FLAGS,
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    ...CONTEXT_FLAG,
    keep: Flags.integer({
      helpValue: 'N',
      summary: 'keep this sibling, as numbered by `kv siblings show`',
      exclusive: ['value', 'file'],
    }),
    value: Flags.string({ helpValue: 'TEXT', summary: 'the merged value', exclusive: ['file'] }),
    file: pathFlag({ summary: 'read the merged value from this file' }),
    ttl: durationFlag({
      summary: "time to live [default: the kept sibling's, or the namespace's setting]",
    }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(SiblingsResolve);
    const { keep, value: literal, file, 'causal-context': seen } = flags;
    const key = parseKey(args.key, flags['key-encoding']);
    if ((keep ?? literal ?? file) === undefined)
      throw badUsage('choose the value with --keep N, --value TEXT or --file FILE');
    const hints = [keyCommand('kv siblings show', key, { flags: readFlags(givenFlags(raw)) })];
    if (seen === undefined)
      throw badUsage(
        'pass the context of the siblings that you have seen as --causal-context, so that newer ones are not discarded',
        { hints },
      );
    const stdin = { fd: 0, open: () => process.stdin };
    const choice =
      keep ??
      (await readValue({ argument: undefined, literal, file }, stdin, (line) => this.note(line)));
    const options = operationOptions(flags);
    const items = await runOnKeys(this, {
      kind: 'put',
      keys: [key],
      flags,
      raw,
      operands: false,
      run: async (client) => {
        const read = await readSiblings(client, key, options);
        const { value, expiresAtMs = 'never' as const } = chosenSibling(key, read, {
          choice,
          seen,
          hints,
        });
        const lifetime =
          keep === undefined || flags.ttl !== undefined ? { ttlMs: flags.ttl } : { expiresAtMs };
        return await client.put(key, value, { ...options, ...lifetime, context: seen });
      },
    });
    const { result } = items[0]!;
    await this.print({
      result: writtenItem(key, flags['key-encoding'], result),
      warnings: writeWarnings([result]),
      text: (renderOptions) => (flags.quiet ? '' : renderWritten('written', items, renderOptions)),
    });
  }
}

function chosenSibling(
  key: Uint8Array,
  read: GetResult,
  {
    choice,
    seen,
    hints,
  }: {
    readonly choice: Choice;
    readonly hints: readonly string[];
    readonly seen: Uint8Array;
  },
): { readonly value: Uint8Array; readonly expiresAtMs?: number | undefined } {
  if (!read.found) throw badUsage(`${showKey(key)} does not exist: there is nothing to resolve`);
  if (typeof choice !== 'number') return { value: choice };
  if (read.context !== undefined && !equalBytes(seen, read.context))
    throw new KvError(
      'KV_CONDITION_FAILED',
      'its context is not the given one, so the numbers may have changed',
      { hints },
    );
  const kept = read.values[choice - 1];
  if (kept === undefined)
    throw badUsage(`there is no sibling ${choice}: ${siblingCount(key, read)}`, {
      hints,
    });
  return kept;
}
