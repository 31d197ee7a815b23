import { Args, Flags, type Interfaces } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { SOURCE_FLAGS, sourceOptions } from '../cli/data/import-flags.js';
import { ImportParts } from '../cli/data/import-parts.js';
import { previewImport, runImport, type ImportReport } from '../cli/data/import-run.js';
import { Input } from '../cli/data/input.js';
import { ProgressLine } from '../cli/data/progress-line.js';
import { recordItem } from '../cli/data/records.js';
import { renderImport, renderLayout } from '../cli/data/render-import.js';
import { settleFirst } from '../cli/data/settle-first.js';
import { EXIT } from '../cli/errors/exit-codes.js';
import { durationFlag, LEVEL_FLAGS, pathFlag } from '../cli/flags.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { LiveText } from '../cli/output/live-text.js';
import { cleanText } from '../cli/output/show-key.js';
import { KvError } from '../core/errors.js';
import { ttlRefusal } from '../core/version/time-to-live.js';
import { parseValue } from '../core/metadata/setting-changes.js';

type ImportFlags = Interfaces.InferredFlags<typeof Import.flags & typeof Import.baseFlags>;

/** Loads the rows of a file as keys and values. */
export default class Import extends ClientCommand {
  static override readonly summary = 'load keys and values from a CSV, TSV or JSON file';

  static override readonly description = `Detects the format, separator and header, and shows them before the first write. Each row replaces the value of its key; if a key repeats, the last row wins. A file from \`kv export\` needs only -n. So do the lines of \`kv changes\`, which are stored as they arrive, deletions included. Input that is compressed with gzip is unpacked. If a file can be read in two ways, the command stops before it writes, and names all the flags that it needs.

JSON may have any layout, including an array inside an object. --key and --value reach a nested field by its path, such as user.id or tags[0].

Rows expire only if --ttl-column or --expiry-column names a column, or --ttl is given. If the flags name several columns, the earliest time applies. The records of \`kv export\` and the JSON dumps of Redis bring their own expiries, and need no such flag. A row that has expired deletes its key.

Several files are imported in order, as the parts of one export. Each table has its own header, and empty files are skipped.

Rows that cannot be stored go to FILE.rejected with the reason, and the command exits with 65. Correct that file and import it with the same flags. If you have edited it, a later run writes FILE.rejected.2 instead.

After Ctrl-C, a crash or an outage, run the same command to resume.`;

  static override readonly examples = [
    "<%= config.bin %> <%= command.id %> products.csv --key 'product:{sku}' --dry-run",
    '<%= config.bin %> <%= command.id %> products.csv --key sku --number price,stock -n shop',
    '<%= config.bin %> <%= command.id %> sessions.jsonl --key id --value token --ttl 12h',
    '<%= config.bin %> <%= command.id %> tokens.csv --key id --value token --expiry-column expires_at',
    "<%= config.bin %> <%= command.id %> users.json.gz --key 'user:{_id.$oid}'",
    '<%= config.bin %> <%= command.id %> response.json --rows data.items --key id',
    '<%= config.bin %> <%= command.id %> join.csv --header-line 1 --columns id,first,last --key id',
    '<%= config.bin %> <%= command.id %> consul.json --key key --value value --value-encoding base64',
    '<%= config.bin %> <%= command.id %> settings.json --entries',
    '<%= config.bin %> <%= command.id %> parts/*.json.gz --key Item.pk.S --value Item',
    'cat shop-*.jsonl | <%= config.bin %> <%= command.id %> - -n shop',
  ];

  static override readonly args = {
    file: Args.string({
      description: 'files to read; - reads standard input',
      multiple: true,
      ignoreStdin: true,
      required: true,
    }),
  };

  static override readonly flags = {
    ...SOURCE_FLAGS,
    ...NAMESPACE_FLAG,
    consistency: LEVEL_FLAGS.consistency,
    rack: LEVEL_FLAGS.rack,
    ttl: durationFlag({
      summary:
        "time to live of rows without their own expiry [default: the namespace's setting; none for exported keys]",
    }),
    'no-default-ttl': Flags.boolean({
      summary: "rows without their own expiry never expire, whatever the namespace's setting",
      exclusive: ['ttl'],
    }),
    'dry-run': Flags.boolean({
      summary: 'check every row and show the first three; needs no cluster',
      default: false,
    }),
    'value-limit': Flags.custom<number>({
      parse: async (text) => Number(parseValue('value-limit', text)),
    })({
      helpValue: 'SIZE',
      summary: "value limit for --dry-run [default: the cluster's, or 1MiB if it does not answer]",
    }),
    rejected: pathFlag({
      summary: 'where to write rejected rows; progress is saved beside it [default: FILE.rejected]',
    }),
    restart: Flags.boolean({ summary: 'start from the first row instead of resuming' }),
  };

  protected override readonly writes = true;
  protected override unreadExit = EXIT.unread;

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(Import);
    const refusal = flags.ttl === undefined ? undefined : ttlRefusal(flags.ttl, Date.now());
    if (refusal !== undefined) throw refusal;
    const beganMs = performance.now();
    const warnings = new Map<string, string>();
    const sample: Input['sample'] = {};
    const isNamed = raw.some((one) => one.type === 'flag' && one.flag === 'namespace');
    const impliedNamespace = isNamed ? undefined : (flags.namespace ?? 'default');
    const parts = new ImportParts(
      (path, profile, encoding) => Input.open(path, { profile, encoding, sample, warnings }),
      {
        ...sourceOptions(flags),
        impliedNamespace,
      },
    );
    let warned = 0;
    const warn = async (): Promise<void> => {
      const fresh = this.wantsJson ? [] : [...warnings].slice(warned);
      warned += fresh.length;
      for (const [, warning] of fresh) await this.note(cleanText(`warning: ${warning}`));
    };
    try {
      const line = this.#progressLine('checked row');
      const source = await parts
        .check(args.file, (rows, share) => line.update(rows, share, performance.now()))
        .finally(() => line.end());
      const { input } = source;
      const isSampleLate = sample.text === undefined && !this.wantsJson;
      if (!this.wantsJson) await this.note(renderLayout(source, flags.ttl, parts.parts.length));
      await warn();
      const dryRun = flags['dry-run'];
      const report = {
        files: args.file,
        namespace: flags.namespace ?? 'default',
        ...(await (
          dryRun
            ? previewImport(parts, Date.now(), () => this.#valueLimit(flags))
            : this.#write(parts, flags)
        ).finally(warn)),
        tookMs: Math.round(performance.now() - beganMs),
      };
      if (isSampleLate && sample.text) await this.note(cleanText(`sample   ${sample.text}`));
      const layout = {
        ...source.table.layout,
        encoding: input.encoding,
        lineEnds: source.lineEnds,
        lifetimeSample: sample.text,
        compression: input.isGzip ? 'gzip' : undefined,
      };
      const preview = report.preview?.map((record) => recordItem(record));
      const isSilent = flags.quiet && !dryRun && report.rejected === 0;
      await this.print({
        result: { file: args.file[0], dryRun, layout, ...report, preview },
        warnings: (this.wantsJson ? [...warnings.values()] : []).map((message) => ({
          code: 'KV_INPUT_AMBIGUOUS',
          message,
        })),
        text: (options) => (isSilent ? '' : renderImport(report, options)),
        exit: report.rejected > 0 ? EXIT.rejected : undefined,
      });
    } finally {
      parts.close();
    }
  }

  /** Returns undefined if the cluster cannot be asked, because a dry run must work without one. */
  async #valueLimit(flags: ImportFlags): Promise<number | undefined> {
    try {
      return (
        flags['value-limit'] ??
        (await this.withClient(flags, (client) => client.describe())).valueBytesMax
      );
    } catch (error) {
      if (error instanceof KvError) return undefined;
      throw error;
    }
  }

  #progressLine(noun: string): ProgressLine {
    const live = new LiveText(this.quiet ? {} : process.stderr, (text) => this.output.note(text));
    return new ProgressLine(live, noun, this.noteOptions.width);
  }

  async #write(parts: ImportParts, flags: ImportFlags): Promise<ImportReport> {
    const line = this.#progressLine('row');
    return await settleFirst<ImportReport>(
      (use) => this.withClient(flags, use),
      async (client, signal) => {
        await this.noteTarget(client, 'importing into', flags.namespace);
        return await runImport(client, parts, {
          namespace: flags.namespace ?? 'default',
          level: flags.consistency,
          ttlMs: flags['no-default-ttl'] ? 'never' : flags.ttl,
          rejectedPath: flags.rejected,
          restart: flags.restart,
          signal,
          nowMs: Date.now,
          note: async (text) => {
            await line.end();
            await this.note(cleanText(text));
          },
          progress: (rows, share) => line.update(rows, share, performance.now()),
        });
      },
    ).finally(() => line.end());
  }
}
