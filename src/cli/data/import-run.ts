import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { KvClient } from '../../client/client.js';
import { badUsage, KvError } from '../../core/errors.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { DEFAULT_SETTINGS, SETTINGS } from '../../core/settings.js';
import { ttlRefusal } from '../../core/version/time-to-live.js';
import { unlessMissing } from '../../host/file-errors.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { Interrupted } from '../errors/exit-codes.js';
import { cleanText } from '../output/show-key.js';
import { clusterClock } from './cluster-clock.js';
import { fileError, RowError } from './file-errors.js';
import { ImportJournal, noCounts, type ImportCounts } from './import-journal.js';
import type { ImportParts, PartRow } from './import-parts.js';
import { Pipeline, type RowOutcome, type Task } from './pipeline.js';
import { restoredBytes } from './raw-bytes.js';
import type { KeyRecord, RecordValue } from './records.js';
import type { RejectedOptions } from './rejected-file.js';
import { fingerprintOf, SeenKeys } from './seen-keys.js';
import { storeRecord, type RecordTarget } from './store-record.js';

/** As many as `putMany` keeps in flight. */
const AT_ONCE = 2048;
const CHECKPOINT_MS = 500;
/** The number of rows in a preview, and of problems in a report. */
const SHOWN = 3;
const LIMIT_UNKNOWN =
  'the cluster did not tell its value limit, so the default applies; if it has another, pass --value-limit';

/** Where and how to write. */
export interface ImportOptions {
  readonly namespace: string;
  readonly level?: string | undefined;
  /** Applies to rows without an expiry of their own. */
  readonly ttlMs?: number | 'never' | undefined;
  readonly rejectedPath?: string | undefined;
  /** Ignore saved progress. */
  readonly restart?: boolean | undefined;
  readonly signal: AbortSignal;
  readonly nowMs: () => number;
  readonly note: (text: string) => Promise<void>;
  /** `share` runs from 0 to 1, and is undefined for a pipe. */
  readonly progress: (rows: number, share: number | undefined) => Promise<void>;
}

/** The result of an import. The counts include earlier runs that it resumed. */
export interface ImportReport extends Readonly<ImportCounts> {
  readonly emptyRows: number;
  readonly resumedAfterRows: number;
  /** The first few rejections of this run. */
  readonly problems: readonly Problem[];
  /** The first of `rejectedFiles`. */
  readonly rejectedFile?: string | undefined;
  readonly rejectedFiles?: readonly string[];
  /** For a dry run, the first records. */
  readonly preview?: readonly KeyRecord[];
}

interface Problem {
  readonly file: string;
  readonly line: number;
  readonly reason: string;
}

type RecordOutcome = 'new' | 'duplicate' | 'expired';

/**
 * Reads the whole source and reports what an import would do. It calls `askLimit` once, at the first
 * value that some cluster would refuse. Without an answer, the default limit applies.
 */
export async function previewImport(
  source: ImportParts,
  nowMs: number,
  askLimit?: () => Promise<number | undefined>,
): Promise<ImportReport> {
  const counts = noCounts();
  const seen = new SeenKeys();
  const preview: KeyRecord[] = [];
  const problems: Problem[] = [];
  let limitBytes: number = SETTINGS['value-limit'].min;
  let limitOrigin: 'unasked' | 'cluster' | 'default' = 'unasked';
  for await (const rows of source.rows())
    for (const row of rows) {
      try {
        const record = row.source.recordOf(row);
        const isOverLimit = (): boolean =>
          record.values.some(({ value }) => value.length > limitBytes);
        if (limitOrigin === 'unasked' && isOverLimit()) {
          const answer = await askLimit?.();
          limitBytes = answer ?? DEFAULT_SETTINGS.valueBytesMax;
          limitOrigin = answer === undefined ? 'default' : 'cluster';
        }
        if (limitOrigin === 'default' && isOverLimit())
          row.source.input.warn('limit', LIMIT_UNKNOWN, row.line);
        withinLimits(record, limitBytes, nowMs);
        const outcome = outcomeOf(record, seen.repeats(fingerprintOf(record.key)), nowMs);
        if (outcome !== 'expired' && preview.length < SHOWN) preview.push(record);
        count(counts, outcome);
      } catch (error) {
        if (!(error instanceof RowError)) throw error;
        if (problems.length < SHOWN)
          problems.push({ file: row.source.input.name, line: row.line, reason: error.message });
        count(counts, 'rejected');
      }
    }
  return { ...counts, emptyRows: source.emptyRows, resumedAfterRows: 0, problems, preview };
}

/**
 * Writes every row of the source, resuming an earlier run if there is one.
 * @throws KvError or Interrupted, saying how far it got
 */
export async function runImport(
  client: KvClient,
  source: ImportParts,
  options: ImportOptions,
): Promise<ImportReport> {
  const { parts } = source;
  const { profile, name } = parts[0]!;
  const rejectedPath = options.rejectedPath ?? defaultRejectedPath(parts[0]!);
  const earlier = await unlessMissing(stat(rejectedPath), 'ENOTDIR').catch((cause: unknown) => {
    throw fileError(`write ${rejectedPath}`, cause, 'choose another place with --rejected');
  });
  const isInput = (file: Stats): boolean =>
    parts.some(
      (one) =>
        one.source?.input.reads(file) ??
        (one.profile?.stats.ino === file.ino && one.profile.stats.dev === file.dev),
    );
  if (earlier !== undefined && isInput(earlier))
    throw badUsage('--rejected names the file to import: choose another');
  const [described, { namespaces }] = await Promise.all([client.describe(), client.namespaces()]);
  const { clusterId, valueBytesMax } = described;
  const nowMs = clusterClock(described, options.nowMs);
  const { id, mode, defaultTtlMs } = namespaceNamed(namespaces, options.namespace);
  // A device such as /dev/null has no directory worth writing to.
  const isDevice = earlier?.isFile() === false;
  const beside = isDevice ? name : rejectedPath;
  const flags = JSON.stringify([
    { ...source.options, impliedNamespace: undefined },
    profile?.encoding,
    options.ttlMs,
  ]);
  const hashes = parts.map((one) => one.profile?.sha256);
  const file =
    parts.length === 1 ? hashes.join() : createHash('sha256').update(hashes.join()).digest('hex');
  const warn = (text: string): Promise<void> => options.note(`warning: ${text}`);
  const journal = new ImportJournal({
    rejected: rejectedPlaces(source, options.rejectedPath, isDevice).map((place) => ({
      isInput,
      warn,
      ...place,
    })),
    progressPath: hashes.includes(undefined)
      ? undefined
      : join(dirname(beside), `${basename(name)}.progress`),
    identity: { file, flags, cluster: clusterId, namespace: id },
    warn,
  });
  try {
    const target = {
      client,
      journal,
      valueBytesMax,
      defaultTtlMs,
      hasSiblings: mode === 'siblings',
    };
    const report = await new ImportRun(source, target, { ...options, nowMs }).run();
    const rejectedFiles = journal.rejectedPaths;
    if (report.rejected > 0) return { ...report, rejectedFile: rejectedFiles[0], rejectedFiles };
    if (earlier?.isFile() === true) await options.note(`${rejectedPath} is from an earlier import`);
    return report;
  } finally {
    await journal.close();
  }
}

function defaultRejectedPath({ name, profile }: ImportParts['parts'][number]): string {
  return `${profile === undefined ? 'stdin' : name}.rejected`;
}

/** Neighbours can share a file only if their headers agree. Otherwise its name gets a number. */
function rejectedPlaces(
  { parts }: ImportParts,
  given: string | undefined,
  isDevice: boolean,
): readonly Omit<RejectedOptions, 'isInput' | 'warn'>[] {
  const taken = new Set<string>();
  let last = { wanted: '', rejectedHeader: '', rejectedPath: '' };
  return parts.map((part, at) => {
    const wanted = given ?? defaultRejectedPath(part);
    const { rejectedHeader } = part;
    if (wanted === last.wanted && (isDevice || rejectedHeader === last.rejectedHeader)) return last;
    const rejectedPath = taken.has(wanted) ? `${wanted}-${at + 1}` : wanted;
    taken.add(wanted);
    return (last = { wanted, rejectedHeader, rejectedPath });
  });
}

interface Target {
  readonly client: KvClient;
  readonly journal: ImportJournal;
  readonly valueBytesMax: number;
  readonly defaultTtlMs: number | undefined;
  readonly hasSiblings: boolean;
}

/**
 * The last row of a key wins. Rows with one key are written in turn, and a checkpoint covers only
 * an unbroken run of finished rows. A resumed import repeats all later rows, in order.
 */
class ImportRun {
  readonly #source: ImportParts;
  readonly #target: Target;
  readonly #options: ImportOptions;
  readonly #seen = new SeenKeys();
  readonly #problems: Problem[] = [];
  readonly #pipeline = new Pipeline<RecordOutcome, PartRow>({
    atOnce: AT_ONCE,
    prepare: (row) => this.#prepare(row),
    report: (settled) => this.#report(settled),
  });
  #counts = noCounts();
  #readRows = 0;
  #savedMs = Number.NEGATIVE_INFINITY;
  /** A row has failed, so no later row counts as finished. */
  #hasGap = false;
  /** The number of rows that were, or may have been, written. */
  #touched = 0;

  constructor(source: ImportParts, target: Target, options: ImportOptions) {
    this.#source = source;
    this.#target = target;
    this.#options = options;
  }

  async run(): Promise<ImportReport> {
    const { journal } = this.#target;
    const { restart, note, signal } = this.#options;
    if (restart !== true) this.#counts = await journal.load();
    const resumedAfterRows = this.#counts.rows;
    this.#touched = this.#counts.written;
    // Rewriting early rows invalidates a checkpoint that lies beyond their later duplicates.
    if (resumedAfterRows === 0) await journal.forget();
    else await note(`resuming after row ${resumedAfterRows}; --restart starts from the first row`);
    const reason = await this.#pipeline.run(this.#rowsAfter(resumedAfterRows), signal);
    if (reason !== undefined) throw await this.#stopped(reason);
    await journal.forget();
    const emptyRows = this.#source.emptyRows;
    return { ...this.#counts, emptyRows, resumedAfterRows, problems: this.#problems };
  }

  /** Finished rows are still read, so that their later duplicates are counted. */
  async *#rowsAfter(finished: number): AsyncGenerator<readonly PartRow[]> {
    for await (const rows of this.#source.rows()) {
      const skipped = rows.slice(0, Math.max(0, finished - this.#readRows));
      this.#readRows += rows.length;
      for (const row of skipped) {
        try {
          this.#prepare(row);
        } catch (error) {
          // The earlier run has already listed this row as rejected.
          if (!(error instanceof RowError)) throw error;
        }
      }
      yield rows.slice(skipped.length);
    }
  }

  #prepare(row: PartRow): Task<RecordOutcome> {
    const { valueBytesMax } = this.#target;
    const record = withinLimits(row.source.recordOf(row), valueBytesMax, this.#options.nowMs());
    if (record.values.length > 1 && !this.#target.hasSiblings)
      throw new RowError(`${record.values.length} siblings need a namespace in siblings mode`);
    const lane = fingerprintOf(record.key);
    const repeats = this.#seen.repeats(lane);
    return { lane, run: (signal) => this.#write(record, repeats, signal) };
  }

  async #write(record: KeyRecord, repeats: boolean, signal: AbortSignal): Promise<RecordOutcome> {
    const { client, hasSiblings, defaultTtlMs } = this.#target;
    const lasting = record.isLasting === true && defaultTtlMs !== undefined ? 'never' : undefined;
    const { namespace, level, ttlMs = lasting, nowMs } = this.#options;
    const { values } = record;
    const outcome = outcomeOf(record, repeats, nowMs());
    // An expired row ends its key, as it would if the import had run before its time.
    const wanted = outcome === 'expired' ? { key: record.key, values: [] } : record;
    const { halted } = this.#pipeline;
    const target: RecordTarget = { client, hasSiblings, namespace, level, ttlMs, signal, halted };
    let stored = 0;
    try {
      await storeRecord(wanted, target, () => (stored += 1));
    } catch (error) {
      const isRefused = error instanceof KvError && error.outcome === 'not_applied';
      if (!isRefused || values.length > 1) this.#touched += 1;
      // Only the node knows how large a set may be, so it can refuse a later sibling.
      if (stored > 0 && error instanceof KvError && error.code === 'KV_TOO_MANY_SIBLINGS')
        throw new RowError(
          `only ${stored} of ${values.length} siblings were written: ${error.message}`,
        );
      throw error;
    }
    this.#touched += 1;
    return outcome;
  }

  async #report(settled: readonly RowOutcome<RecordOutcome, PartRow>[]): Promise<void> {
    const { journal } = this.#target;
    const { share: readShare, parts } = this.#source;
    const counts = { ...this.#counts };
    const rejected = new Map<number, Buffer[]>();
    for (const one of settled) {
      this.#hasGap ||= one.kind === 'failed';
      if (this.#hasGap) break;
      count(counts, one.kind === 'done' ? one.result : 'rejected');
      if (one.kind === 'done') continue;
      const reason = one.error.message.replaceAll('\n', ' ');
      const { source, part, line } = one.row;
      const file = source.input.name;
      const text = source.table.rejectedText(
        one.row,
        parts.length > 1 ? `${reason} (${JSON.stringify(file)})` : reason,
      );
      const bytes = Buffer.from(text);
      const texts = rejected.getOrInsert(part, []);
      texts.push(source.input.encoding === 'binary' ? restoredBytes(bytes) : bytes);
      if (this.#problems.length < SHOWN) this.#problems.push({ file, line, reason });
    }
    for (const [part, texts] of rejected) await journal.reject(part, Buffer.concat(texts));
    this.#counts = counts;
    if (this.#hasGap) return;
    const nowMs = this.#options.nowMs();
    if (Math.abs(nowMs - this.#savedMs) >= CHECKPOINT_MS) {
      this.#savedMs = nowMs;
      await journal.save(counts);
    }
    const share = readShare && (readShare * counts.rows) / this.#readRows;
    await this.#options.progress(counts.rows, share);
  }

  /** Saves the progress, and adds it to the reason. */
  async #stopped(reason: Error): Promise<Error> {
    const { journal } = this.#target;
    const { rows, written, rejected } = this.#counts;
    const isUnreadable = reason instanceof KvError && reason.code === 'KV_INPUT_INVALID';
    if (isUnreadable) await journal.forget();
    else if (rows > 0) await journal.save(this.#counts);
    const more = this.#touched > written ? `, and up to ${this.#touched - written} more` : '';
    const listed =
      rejected > 0 ? `, ${rejected} rejected to ${namesText(journal.rejectedPaths)}` : '';
    const done = `${countOf(written, 'row')} written${more}${listed}`;
    const next =
      journal.canResume && !isUnreadable
        ? 'run the same command to resume'
        : 'another run starts from the first row';
    const state = this.#touched === 0 ? 'nothing was written' : `${done}; ${next}`;
    if (reason instanceof Interrupted) return new Interrupted(cleanText(state));
    if (!(reason instanceof KvError)) return reason;
    const { code, message, replicas, hints } = reason;
    const outcome = this.#touched === 0 ? 'not_applied' : 'unknown';
    return new KvError(code, `${message}\n${state}`, { outcome, replicas, hints, cause: reason });
  }
}

function withinLimits(record: KeyRecord, limitBytes: number, nowMs: number): KeyRecord {
  for (const { value, ttlMs } of record.values) {
    if (value.length > limitBytes)
      throw new RowError(`the value has ${value.length} bytes: the limit is ${limitBytes}`);
    const refusal = ttlMs === undefined ? undefined : ttlRefusal(ttlMs, nowMs);
    if (refusal !== undefined) throw new RowError(refusal.message);
  }
  return record;
}

function outcomeOf({ values }: KeyRecord, repeats: boolean, nowMs: number): RecordOutcome {
  const isOver = ({ expiresAtMs = Infinity }: RecordValue): boolean => expiresAtMs <= nowMs;
  return values.length > 0 && values.every(isOver) ? 'expired' : repeats ? 'duplicate' : 'new';
}

function count(counts: ImportCounts, outcome: RecordOutcome | 'rejected'): void {
  counts.rows += 1;
  if (outcome === 'duplicate') counts.duplicates += 1;
  counts[outcome === 'new' || outcome === 'duplicate' ? 'written' : outcome] += 1;
}
