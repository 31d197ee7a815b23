import { fstatSync } from 'node:fs';
import { Args, Flags, type Interfaces } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { Interrupted } from '../cli/errors/exit-codes.js';
import { durationFlag, KEY_FLAGS, LEVEL_FLAGS } from '../cli/flags.js';
import { parseKey } from '../cli/keys/keys.js';
import { hasSnapshots, holdSnapshot, snapshotTokenFlag } from '../cli/keys/one-moment.js';
import { ScanPrinter } from '../cli/keys/scan-printer.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { LiveText } from '../cli/output/live-text.js';
import { ReaderGone } from '../cli/output/output.js';
import { cleanText } from '../cli/output/show-key.js';
import type { KvClient } from '../client/client.js';
import { START_CURSOR, type ScanOptions, type ScanPage } from '../client/scan.js';
import { badUsage, KvError } from '../core/errors.js';
import { hashTagOf } from '../core/ring/token.js';
import { shellQuote } from '../stdx/shell-words.js';
import { countOf } from '../stdx/wording.js';

type ScanFlags = Interfaces.InferredFlags<typeof Scan.flags>;

const NO_SNAPSHOT =
  'warning: this scan takes several pages, so it may show part of a transaction; to read one moment, add --snapshot';
const IN_PARTS = 'to read one moment in parts, use --snapshot-token';

/** Lists or counts the keys of a namespace. */
export default class Scan extends ClientCommand {
  static override readonly summary = 'list or count keys';

  static override readonly description = `Keys come in token order, which looks random. Keys with the same {hash tag} come in key order: --from and --to select a range of them, and --reverse starts at its end. A scan without a hash tag examines the whole namespace, even with a prefix.

A terminal gets a table with shortened values. A pipe gets one line per value: the key, a tab and the value. Binary is shown as 0x and hex, and a value with control characters as a JSON string. -o wide adds sizes and times. For exact bytes, use -o ndjson.

With --snapshot, a serial namespace is read as it was at one moment, and no writer waits for that.

A scan that stops early prints a cursor from which to continue. --timeout applies to each page.`;

  static override readonly usage = '<%= command.id %> [PREFIX]';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> user: --limit 20',
    '<%= config.bin %> <%= command.id %> -n orders --count',
    '<%= config.bin %> <%= command.id %> session: --older-than 30d --keys',
    "<%= config.bin %> <%= command.id %> --from '{user:7}:2026-01' --to '{user:7}:2026-04'",
    '<%= config.bin %> <%= command.id %> --tag user:7 --reverse --limit 50',
    '<%= config.bin %> <%= command.id %> --tag user:7 -o ndjson',
  ];

  static override readonly args = {
    prefix: Args.string({ description: 'only keys that start with this', ignoreStdin: true }),
  };

  static override readonly flags = {
    consistency: LEVEL_FLAGS.consistency,
    rack: LEVEL_FLAGS.rack,
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    tag: Flags.string({ helpValue: 'TAG', summary: 'only keys that contain {TAG}, in key order' }),
    from: Flags.string({
      helpValue: 'KEY',
      summary: 'only this key and higher ones; needs a hash tag',
    }),
    to: Flags.string({ helpValue: 'KEY', summary: 'only keys below this one; needs a hash tag' }),
    reverse: Flags.boolean({ summary: 'list the highest key first; needs a hash tag' }),
    'newer-than': durationFlag({ summary: 'only keys last written less than this long ago' }),
    'older-than': durationFlag({ summary: 'only keys last written at least this long ago' }),
    keys: Flags.boolean({
      summary: 'print keys without fetching their values',
    }),
    snapshot: Flags.boolean({
      summary: 'read all keys as they were at one moment; needs serial mode',
    }),
    'snapshot-token': snapshotTokenFlag(),
    count: Flags.boolean({ summary: 'print only the number of matching keys' }),
    limit: Flags.custom<number>({
      helpValue: 'N',
      summary: 'stop after this many keys',
      parse: async (text) => parseLimit(text),
    })(),
    cursor: Flags.string({
      helpValue: 'CURSOR',
      summary: 'continue an earlier scan with the same filters and direction',
    }),
  };

  protected override readonly follows = true;

  protected override readonly describesFirst = true;

  /** The scan's snapshot ends with the command, so no cursor continues it. */
  #hasOwnSnapshot = false;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(Scan);
    const options = optionsOf(args.prefix, flags);
    const printer = this.#printerFor(flags);
    this.#hasOwnSnapshot = flags.snapshot && flags['snapshot-token'] === undefined;
    if (this.#hasOwnSnapshot && ![undefined, '', START_CURSOR].includes(flags.cursor))
      throw badUsage(`the snapshot of this cursor has ended with its scan: ${IN_PARTS}`, {
        hints: ['kv help snapshot open'],
      });
    if (flags.tag !== undefined && [options.from, options.to].some(lacksTag))
      await this.note('note: --from and --to are compared with whole keys, including their {tag}');
    try {
      await this.withClient(flags, async (client, signal) => {
        let hasWarned = false;
        for await (const page of await this.#pages(client, { signal, ...options }, flags)) {
          if (page.isSnapshot === false && !hasWarned) await this.note(NO_SNAPSHOT);
          hasWarned ||= page.isSnapshot === false;
          await printer.add(page);
        }
      });
    } catch (thrown) {
      // A script that resumes until there is no cursor must not take this failure for the end.
      if (this.wantsJson && thrown instanceof KvError && thrown.row.retryable)
        printer.remainAt(flags.cursor || START_CURSOR);
      if (thrown instanceof ReaderGone || printer.cursor === undefined) throw thrown;
      await this.#endEarly(printer, thrown);
      return;
    }
    await printer.end();
    if (this.wantsJson) return;
    if (flags.count) await this.output.data(`${printer.count}\n`);
    if (printer.cursor !== undefined) await this.#offerCursor(printer);
    else if (printer.count === 0) await this.note(emptyText(args.prefix, flags));
    else if (this.renderOptions.bounded && !flags.count)
      await this.note(countOf(printer.count, 'key'));
  }

  async #pages(
    client: KvClient,
    options: ScanOptions,
    { 'snapshot-token': token }: ScanFlags,
  ): Promise<AsyncIterable<ScanPage>> {
    const { namespace = 'default', level, snapshot: _snapshot, ...filter } = options;
    // Before the upgrade is finished, only the keys of one tag can be a snapshot.
    const opens = this.#hasOwnSnapshot && hasSnapshots(await client.describe());
    if (!opens && token === undefined) return client.scan(options).pages();
    const snapshot = await holdSnapshot(this, {
      client,
      namespace,
      token,
      level,
      signal: options.signal,
    });
    return snapshot.scan(filter).pages();
  }

  #printerFor(flags: ScanFlags): ScanPrinter {
    const { output, format, renderOptions } = this;
    // The reader of a pipe may be writing to the same terminal.
    const hasRoom =
      flags.count ||
      fstatSync(process.stdout.fd).isFile() ||
      (renderOptions.bounded && !this.wantsJson);
    return new ScanPrinter({
      output,
      format,
      renderOptions,
      namespace: flags.namespace ?? 'default',
      encoding: flags['key-encoding'],
      keysOnly: flags.keys,
      countsOnly: flags.count,
      progress:
        hasRoom && !this.quiet
          ? new LiveText(process.stderr, (text) => output.note(text))
          : undefined,
    });
  }

  /** Ends a scan that can be resumed. JSON output stays one document, with the error in it. */
  async #endEarly(printer: ScanPrinter, thrown: unknown): Promise<void> {
    // The cursor is already past the keys that could not be written.
    if (thrown instanceof KvError && thrown.code === 'KV_IO_FAILED') throw thrown;
    const failure = thrown instanceof Interrupted ? undefined : this.failureOf(thrown);
    await printer.end(failure);
    if (!this.wantsJson) await this.#offerCursor(printer);
    if (!this.wantsJson || failure === undefined) throw thrown;
    await this.output.note(`Error: ${cleanText(failure.error.message)}\n`);
    process.exitCode = failure.exit;
  }

  async #offerCursor({ count, cursor = '' }: ScanPrinter): Promise<void> {
    const kept = this.argv.filter(
      (word, at) => !/^--cursor(=|$)/.test(word) && this.argv[at - 1] !== '--cursor',
    );
    const words = kept.toSpliced(
      kept.includes('--') ? kept.indexOf('--') : kept.length,
      0,
      '--cursor',
      cursor,
    );
    const next = `to continue,\ntry: kv scan ${cleanText(words.map(shellQuote).join(' '))}`;
    await this.note(
      `stopped after ${countOf(count, 'key')}; ${this.#hasOwnSnapshot ? IN_PARTS : next}`,
    );
  }
}

function optionsOf(prefix: string | undefined, flags: ScanFlags): ScanOptions {
  const bytes = (text: string | undefined): Uint8Array | '' | undefined =>
    text === undefined || text === '' ? text : parseKey(text, flags['key-encoding']);
  return {
    namespace: flags.namespace,
    level: flags.consistency,
    prefix: bytes(prefix),
    tag: bytes(flags.tag),
    from: bytes(flags.from),
    to: bytes(flags.to),
    reverse: flags.reverse,
    newerThanMs: flags['newer-than'],
    olderThanMs: flags['older-than'],
    keysOnly: flags.keys || flags.count,
    snapshot: flags.snapshot,
    limit: flags.limit,
    cursor: flags.cursor,
  };
}

function parseLimit(text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw badUsage(
    `--limit: ${JSON.stringify(text)} is not a whole number above 0; leave it out to list all keys`,
  );
}

function lacksTag(bound: ScanOptions['from']): boolean {
  return bound instanceof Uint8Array && hashTagOf(bound) === undefined;
}

function emptyText(prefix: string | undefined, flags: ScanFlags): string {
  if (flags.cursor !== undefined) return 'no more keys';
  const filters = [
    prefix,
    flags.tag,
    flags.from,
    flags.to,
    flags['newer-than'],
    flags['older-than'],
  ];
  const which = filters.every((one) => one === undefined) ? 'no keys' : 'no matching keys';
  const advice =
    prefix?.includes('*') === true ? '; a prefix is not a pattern, so leave out the *' : '';
  return `${which} in namespace ${cleanText(flags.namespace ?? 'default')}${advice}`;
}
