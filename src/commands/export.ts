import type { Stats } from 'node:fs';
import { copyFile, link, realpath, rm, stat } from 'node:fs/promises';
import { Flags, type Interfaces } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { writeAtomically } from '../cli/data/atomic-file.js';
import { exportPages, exportWriter, formatOfName, type ExportSize } from '../cli/data/export.js';
import { fileError } from '../cli/data/file-errors.js';
import { ProgressLine } from '../cli/data/progress-line.js';
import { sharePages } from '../cli/data/share-pages.js';
import { FILE_FORMATS } from '../cli/data/table.js';
import { Interrupted } from '../cli/errors/exit-codes.js';
import { FEED_FLAGS } from '../cli/feed/feed-flags.js';
import { LEVEL_FLAGS, pathFlag } from '../cli/flags.js';
import { parseKey } from '../cli/keys/keys.js';
import { holdSnapshot, offersMoment, snapshotTokenFlag } from '../cli/keys/one-moment.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { LiveText } from '../cli/output/live-text.js';
import { cleanText } from '../cli/output/show-key.js';
import type { KvClient } from '../client/client.js';
import type { Scan, ScanOptions } from '../client/scan.js';
import { badUsage, KvError } from '../core/errors.js';
import { PARTIAL_MARK } from '../core/feed/mirror-marks.js';
import { unlessMissing } from '../host/file-errors.js';
import { KEY_ENCODINGS } from '../host/key-encoding.js';
import { formatDuration } from '../stdx/duration.js';
import { formatSize } from '../stdx/size.js';
import { BULK_GROWING_PERCENT, tuneHeap } from '../server/process/heap.js';
import { countOf } from '../stdx/wording.js';

type ExportFlags = Interfaces.InferredFlags<typeof Export.flags>;

/** Writes a namespace in a form that `kv import` reads back. */
export default class Export extends ClientCommand {
  static override readonly summary = 'write keys and values to a CSV, TSV or JSON file';

  static override readonly description = `\`kv import\` reads the result back byte for byte, with expiry times and siblings. Binary data is written as base64. In CSV and TSV, text that a spreadsheet would run as a formula gets a leading apostrophe, which the import removes.

The file appears only when it is complete, and only its owner can read it. If it replaces a file ten times its size, or has no keys, the old file stays as FILE.replaced, or as FILE.replaced.2 and so on if a much larger file has that name.

A serial namespace is exported as it was at one moment, and no writer waits for that. Workers share a moment through --snapshot-token. In the other modes, an export may or may not include writes made while it runs.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> -n shop -o shop.jsonl',
    '<%= config.bin %> <%= command.id %> --prefix product: -o products.csv',
    '<%= config.bin %> <%= command.id %> -n shop | <%= config.bin %> import - -n staging',
    '<%= config.bin %> <%= command.id %> -n bank --snapshot-token "$token" --worker 1/4 -o bank-1.jsonl',
  ];

  static override readonly flags = {
    ...NAMESPACE_FLAG,
    consistency: LEVEL_FLAGS.consistency,
    rack: LEVEL_FLAGS.rack,
    prefix: Flags.string({ helpValue: 'TEXT', summary: 'only keys that start with this' }),
    'key-encoding': Flags.option({
      summary: 'encoding of --prefix',
      default: 'utf8',
      options: KEY_ENCODINGS,
    })(),
    worker: FEED_FLAGS.worker,
    'snapshot-token': snapshotTokenFlag({ exclusive: ['no-snapshot'] }),
    'no-snapshot': Flags.boolean({
      summary: 'read a serial namespace key by key, which may show part of a transaction',
    }),
    output: pathFlag({
      char: 'o',
      default: '-',
      summary: 'file to create or replace; - writes to standard output',
    }),
    format: Flags.option({
      summary: "format of the data [default: the file's extension; jsonl on standard output]",
      options: FILE_FORMATS,
    })(),
    json: Flags.boolean({
      helpGroup: 'OUTPUT',
      summary: 'with -o FILE, print the summary as JSON',
    }),
  };

  /** The time that the export shows, if it is one moment. */
  #moment: string | undefined;

  async run(): Promise<void> {
    const { flags } = await this.parse(Export);
    // The pages' buffers would otherwise start several full collections a second.
    tuneHeap(BULK_GROWING_PERCENT);
    const file = ['-', '/dev/stdout'].includes(flags.output) ? undefined : flags.output;
    const format = flags.format ?? (file === undefined ? 'jsonl' : formatOfName(file));
    const { namespace = 'default' } = flags;
    const writer = exportWriter(format, namespace, !flags['no-header']);
    const prefix = flags.prefix ? parseKey(flags.prefix, flags['key-encoding']) : undefined;
    // The data, or the next command in a pipe, may be drawing on the same terminal.
    const screen = this.quiet || file === undefined ? {} : process.stderr;
    const live = new LiveText(screen, (text) => this.output.note(text));
    const line = new ProgressLine(live, 'key', this.noteOptions.width);
    const beganMs = performance.now();
    let keysDone = 0;
    const progress = (count: number, share: number): Promise<void> => {
      keysDone = count;
      return line.update(count, share, performance.now());
    };
    const fill = (write: (text: string) => Promise<void>): Promise<ExportSize> =>
      this.withClient(flags, async (client, signal) => {
        const scan = await this.#prepareScan(client, flags, signal);
        const pages = sharePages((cursor) => scan({ prefix, cursor }).pages().next(), flags.worker);
        return await exportPages(pages, writer, { write, progress });
      });
    const running =
      file === undefined
        ? fill((text) => this.output.data(text))
        : writeAtomically(file, async (write) => this.#spare(file, await fill(write)));
    const { keys, bytes } = await running
      .catch((error: unknown) => {
        throw unfinished(error, file, keysDone);
      })
      .finally(() => line.end());
    const tookMs = Math.round(performance.now() - beganMs);
    const moment = this.#moment;
    const what = `exported ${countOf(keys, 'key')} from namespace ${namespace}${moment ? ` as of ${moment}` : ''}`;
    const cost = `(${formatSize(bytes)}) in ${formatDuration(tookMs)}`;
    if (file === undefined) await this.note(`${what} ${cost}`);
    else
      await this.print({
        result: { file, format, namespace, moment, keys, bytes, tookMs },
        text: () => (flags.quiet ? '' : cleanText(`${what} to ${file} ${cost}\n`)),
      });
  }

  /** Returns how to scan the namespace: in a snapshot, if it has them. @throws KvError */
  async #prepareScan(
    client: KvClient,
    flags: ExportFlags,
    signal: AbortSignal,
  ): Promise<(options: ScanOptions) => Scan> {
    const { namespace = 'default', consistency: level, 'snapshot-token': token, worker } = flags;
    const reading = { client, namespace, signal, token, level };
    const opens =
      token === undefined && !flags['no-snapshot'] && (await offersMoment(this, reading));
    if (opens && worker !== undefined && worker.count > 1)
      throw badUsage(
        'each worker would export another moment: open one snapshot, and give all workers its --snapshot-token',
        { hints: [`kv snapshot open -n ${namespace}`] },
      );
    const live = (options: ScanOptions): Scan =>
      client.scan({ namespace, level, signal, ...options });
    const snapshot = opens || token !== undefined ? await holdSnapshot(this, reading) : undefined;
    const scan = snapshot ? (options: ScanOptions) => snapshot.scan({ signal, ...options }) : live;
    this.#moment = snapshot && new Date(snapshot.timeMs).toISOString();
    const message = `namespace ${namespace} is a mirror's partial copy, so the export may hold part of a transaction`;
    if ((await scan({ prefix: PARTIAL_MARK, limit: 1 }).count()) > 0)
      this.warnOnce({ code: 'KV_COPY_PARTIAL', message });
    return scan;
  }

  /** An export of the wrong namespace, or of one that has lost its keys, must not destroy the last one. */
  async #spare(file: string, size: ExportSize): Promise<ExportSize> {
    const old = await statOf(file);
    if (old?.isFile() !== true || old.size <= size.bytes * (size.keys === 0 ? 1 : 10)) return size;
    const kept = await spareName(file, old.size);
    try {
      await rm(kept, { force: true });
      await link(await realpath(file), kept).catch(() => copyFile(file, kept));
    } catch (cause) {
      throw fileError(`write ${kept}`, cause);
    }
    const message = `the export has only ${countOf(size.keys, 'key')}, so the old file (${formatSize(old.size)}) stays as ${kept}: check -n and --prefix`;
    this.warnOnce({ code: 'KV_EXPORT_SHRANK', message });
    return size;
  }
}

/** Returns the first name that holds no file of over twice `bytes`, so the names stay few. */
async function spareName(file: string, bytes: number): Promise<string> {
  for (let number = 1; ; number++) {
    const name = `${file}.replaced${number === 1 ? '' : `.${number}`}`;
    const earlier = await statOf(name);
    if (earlier === undefined || earlier.size <= 2 * bytes) return name;
  }
}

/** A file that cannot be examined may be the last export, so only a missing one counts as absent. */
function statOf(path: string): Promise<Stats | undefined> {
  return unlessMissing(stat(path)).catch((cause: unknown) => {
    throw fileError(`read ${path}`, cause);
  });
}

/** Adds the state of the output to an error. */
function unfinished(error: unknown, file: string | undefined, keys: number): unknown {
  const state =
    file === undefined
      ? `the output is incomplete: it ends after ${countOf(keys, 'key')}`
      : `the export was not saved to ${file}`;
  if (error instanceof Interrupted) return new Interrupted(cleanText(state));
  if (!(error instanceof KvError) || keys === 0) return error;
  const { code, message, replicas, hints } = error;
  return new KvError(code, `${message}\n${state}`, { replicas, hints, cause: error });
}
