import { writeFile } from 'node:fs/promises';
import { Args, Flags, type Interfaces } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { EXIT } from '../cli/errors/exit-codes.js';
import { KEY_FLAGS, LEVEL_FLAGS, pathFlag } from '../cli/flags.js';
import { givenFlags } from '../cli/keys/given-flags.js';
import {
  operationOptions,
  requireKey,
  runBatch,
  runOnKeys,
  type BatchStart,
  type FinishedKey,
} from '../cli/keys/key-operations.js';
import { parseKey } from '../cli/keys/keys.js';
import { holdSnapshot, offersMoment } from '../cli/keys/one-moment.js';
import { ignoreFieldsFlag } from '../cli/keys/record-flags.js';
import { siblingCount, siblingLines } from '../cli/keys/siblings.js';
import {
  frameValues,
  isEscaped,
  printableValue,
  type ValueForm,
} from '../cli/keys/value-output.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { adviceLines, document } from '../cli/output/lines.js';
import { getItem } from '../cli/output/results.js';
import { keyCommand, showKey } from '../cli/output/show-key.js';
import type { ReadResult } from '../client/client.js';
import type { GetResult } from '../client/get-result.js';
import type { Snapshot } from '../client/snapshot.js';
import { badUsage, expected, KvError } from '../core/errors.js';
import { errorMessage } from '../stdx/as-error.js';
import { parseDuration } from '../stdx/duration.js';
import { quoted } from '../stdx/nearest.js';

/** Unlike other durations, it may be zero. */
const maxStaleFlag = Flags.custom<number>({
  helpValue: 'TIME',
  parse: async (text) => {
    const ms = text === '0' ? 0 : parseDuration(text);
    if (ms !== undefined) return ms;
    throw badUsage(`--max-stale: ${quoted(text)} is not a duration: use 500ms, 2s or 0`);
  },
});

type GetFlags = Partial<Interfaces.InferredFlags<typeof Get.flags & typeof Get.baseFlags>>;

/** Names the flag that prevents a read of one moment. A trace and a cached copy each belong to one key. */
function keyByKeyFlagOf({
  trace,
  verbose,
  'max-stale': maxStaleMs = 0,
}: GetFlags): string | undefined {
  if (trace === true) return '--trace';
  if (verbose === true) return '--verbose';
  return maxStaleMs > 0 ? '--max-stale' : undefined;
}

/** Reads keys and prints their values byte for byte. */
export default class Get extends ClientCommand {
  static override readonly summary = 'read one or more keys';

  static override readonly description = `Writes the exact bytes of the value to standard output, adding a newline only on a terminal. Printing a binary value to a terminal requires --raw or --hex. Without these flags, a terminal gets characters that could hide or reorder text as escapes, such as \\u202e.

With several keys, each result is the key, a tab, the length in bytes, a newline, the value and another newline.

With --batch, each input line is a key, or JSON such as {"key":"a"}; a file from \`kv export\` also works. The output is one line of JSON for each, in order.

In a serial namespace, several keys are read at one moment, and so are those of a --batch file. The lines of a pipe are read as they arrive, unless you pass --snapshot. With --trace, -v or --max-stale, each key is read by itself, and a warning says so.

Exits with 3 if any key is not found. Exits with 4 if a key has several siblings, and prints them all.`;

  static override readonly usage = '<%= command.id %> KEY..';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> user:1042',
    '<%= config.bin %> <%= command.id %> user:1042 -c quorum --trace',
    '<%= config.bin %> <%= command.id %> post:9 --max-stale 500ms',
    '<%= config.bin %> <%= command.id %> photo:7 --out photo.jpg',
    '<%= config.bin %> <%= command.id %> user:1042 user:1043 --json',
    '<%= config.bin %> <%= command.id %> --batch keys.txt',
  ];

  static override readonly args = {
    key: Args.string({
      description: 'keys to read; with --batch, the file that lists them',
      ignoreStdin: true,
      multiple: true,
    }),
  };

  static override readonly flags = {
    ...LEVEL_FLAGS,
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    'ignore-fields': ignoreFieldsFlag({ dependsOn: ['batch'] }),
    batch: Flags.boolean({
      summary: 'read keys from a file or standard input, and print JSON Lines',
      exclusive: ['out', 'raw', 'hex'],
    }),
    snapshot: Flags.boolean({
      summary: 'read a batch at one moment; needs serial mode [default: for a file]',
      allowNo: true,
      dependsOn: ['batch'],
    }),
    'max-stale': maxStaleFlag({
      summary: "accept a copy up to this old from a router's cache, or from earlier in a batch",
    }),
    out: pathFlag({ summary: 'write the value to this file' }),
    raw: Flags.boolean({
      summary: 'print the exact bytes, even on a terminal',
      exclusive: ['hex'],
    }),
    hex: Flags.boolean({
      summary: 'print the value as hex; also applies to --out',
      exclusive: ['raw'],
    }),
  };

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(Get);
    const encoding = flags['key-encoding'];
    const options = { maxStaleMs: flags['max-stale'], ...operationOptions(flags) };
    const { namespace = 'default' } = flags;
    const keyByKeyFlag = keyByKeyFlagOf(flags);
    if (flags.batch) {
      const snapshotOf = this.#snapshotOf.bind(this, flags);
      const call = { flags, raw, files: args.key ?? [], snapshotOf };
      await runBatch(this, call, { kind: 'get', encoding, options });
      return;
    }
    const keys = requireKey(args.key).map((text) => parseKey(text, encoding));
    if (flags.out !== undefined && (keys.length > 1 || this.wantsJson))
      throw badUsage('--out takes one key and cannot be used with JSON output');
    const items = await runOnKeys(this, {
      kind: 'get',
      keys,
      flags,
      raw,
      run: (client, key) => client.get(key, options),
      runMany: async (client) => {
        const warned = offersMoment(this, { client, namespace, keyByKeyFlag }).catch(expected);
        return await client.getMany(keys, options).finally(() => warned);
      },
    });
    const missing = items.filter(({ result }) => !result.found);
    if (!this.wantsJson)
      for (const { key } of missing) await this.note(`${showKey(key, this.noteOptions)} not found`);
    const given = givenFlags(raw);
    const divided = items.filter(({ result }) => result.values.length > 1);
    await this.#reportSiblings(
      divided,
      flags.out !== undefined || (flags.raw && keys.length === 1),
      given,
    );
    const onTerminal = process.stdout.isTTY && flags.out === undefined;
    const form: ValueForm = { hex: flags.hex, raw: flags.raw, onTerminal, given };
    if (flags.out !== undefined) {
      await this.#save(flags.out, items[0]!, form);
      return;
    }
    const documents = items.map(({ key, result }) => ({
      ...getItem(key, encoding, result),
      namespace,
    }));
    await this.print({
      result: { items: documents },
      each: documents.map((item) => ({ result: { items: [item] } })),
      text: (renderOptions) => {
        if (items.length > 1) {
          const values = items.flatMap(({ key, result }) =>
            result.values.map((one) => ({ key, result: one })),
          );
          return frameValues(values, { ...form, encoding });
        }
        if (divided.length === 0) return printableValue(items[0]!, form);
        return document(siblingLines(items[0]!.result, flags.hex, renderOptions));
      },
      exit: divided.length > 0 ? EXIT.siblings : missing.length > 0 ? EXIT.notFound : undefined,
    });
    const shown = this.wantsJson ? [] : items.flatMap(({ result }) => result.values);
    if (shown.some(({ value }) => isEscaped(value, form)))
      await this.note('hidden characters are shown as escapes; --raw prints the exact bytes');
    if (divided.length > 0 && !this.wantsJson)
      await this.note(adviceLines(['kv help siblings resolve'], this.noteOptions).join('\n'));
  }

  /** A pipe's writer may expect each line to see the writes before it, so it gets no snapshot unasked. */
  async #snapshotOf(
    flags: GetFlags,
    { input, ...connection }: BatchStart,
  ): Promise<Snapshot | undefined> {
    const { namespace = 'default', consistency: level, snapshot } = flags;
    const reading = { namespace, level, ...connection };
    if (snapshot === true) return await holdSnapshot(this, reading);
    if (snapshot === false) return undefined;
    // If no node responds, the batch reports that for each of its keys.
    const asked = { keyByKeyFlag: keyByKeyFlagOf(flags), ...reading };
    if ((await offersMoment(this, asked).catch(expected)) !== true) return undefined;
    if (input.isFile) return await holdSnapshot(this, reading);
    await this.note('note: each key of a pipe is read by itself; for one moment, add --snapshot');
    return undefined;
  }

  /** Names the keys with several siblings. @throws KvError KV_SIBLINGS if one value is required */
  async #reportSiblings(
    items: readonly FinishedKey<GetResult>[],
    needsOne: boolean,
    given: readonly string[],
  ): Promise<void> {
    if (this.wantsJson) return;
    for (const { key, result } of items) {
      const count = siblingCount(key, result);
      if (needsOne)
        throw new KvError('KV_SIBLINGS', `${count}, but --out and --raw need a single value`, {
          hints: [keyCommand('kv siblings show', key, { flags: given })],
        });
      await this.note(count);
    }
  }

  async #save(file: string, item: FinishedKey<ReadResult>, form: ValueForm): Promise<void> {
    if (!item.result.found) {
      process.exitCode = EXIT.notFound;
      return;
    }
    try {
      await writeFile(file, printableValue(item, form), { mode: 0o600 });
    } catch (cause) {
      const message = errorMessage(cause);
      throw new KvError('KV_IO_FAILED', `cannot write ${file}: ${message}`, { cause });
    }
  }
}
