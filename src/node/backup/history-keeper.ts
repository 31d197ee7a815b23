import { historyMarginMs, type HistoryGap, type PartHistory } from '../../core/backup/history.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import { count, flag, JsonReader, objectOf, orUndefined } from '../../core/metadata/json-reader.js';
import type { Disk, LogHistory, SealedLog } from '../../env/storage.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { TaskQueue } from '../../stdx/task-queue.js';
import type { ContextParts } from '../services.js';

/** The name of the file in the data directory. Only a gap or a loss of data creates it. */
const FILE = 'backup-history';
const POLL_MS = 1000;

export interface KeeperEnv extends ContextParts<'clock' | 'log' | 'metadata' | 'tasks'> {
  readonly disk: Pick<Disk, 'readFile' | 'replaceFile'>;
  readonly history: LogHistory;
  /** Whether the log has all records of the node's ranges. */
  readonly isWhole: () => boolean;
}

interface Breaks {
  readonly gap: HistoryGap | undefined;
  readonly isRecovering: boolean;
  readonly recoveredAtMs: number;
}

/** Makes the log keep the history that the schedule asks for, and remembers where that has failed. */
export class HistoryKeeper {
  readonly #env: KeeperEnv;
  readonly #writes = new TaskQueue();
  #breaks: Breaks = { gap: undefined, isRecovering: false, recoveredAtMs: 0 };
  #startedMs = Infinity;
  #isOn: boolean | undefined;

  constructor(env: KeeperEnv) {
    this.#env = env;
  }

  /** Never rejects. */
  async start(): Promise<void> {
    const { clock, disk, history, isWhole, log, metadata, tasks } = this.#env;
    this.#startedMs = Math.ceil(clock.wallMs());
    try {
      const bytes = await disk.readFile(FILE);
      if (bytes !== undefined) this.#breaks = readBreaks(JsonReader.parse(bytes, FILE));
    } catch (error) {
      log.warn('could not read the gaps of the backup history', { error });
    }
    if (tasks.isStopping()) return;
    history.onLoss((droppedAtMs) => this.#noteLoss(droppedAtMs));
    metadata.subscribe(() => this.#follow());
    this.#follow();
    if (!isWhole() || this.#breaks.isRecovering)
      tasks.spawn('end of recovery', () => this.#awaitRecovery());
  }

  /** The part of the guaranteed window that this node may lack. */
  gap(): HistoryGap | undefined {
    const { clock, metadata } = this.#env;
    const { gap } = this.#breaks;
    const historyMs = metadata.current()?.metadata.backup?.schedule.historyMs;
    if (gap === undefined || historyMs === undefined) return undefined;
    const fromMs = Math.max(gap.fromMs, Math.floor(clock.wallMs()) - historyMs);
    return fromMs <= gap.toMs ? { fromMs, toMs: gap.toMs } : undefined;
  }

  /** Returns undefined on a node that belongs to no cluster. */
  describe({ segments, wholeSinceMs }: SealedLog): PartHistory | undefined {
    const { clock } = this.#env;
    const metadata = this.#env.metadata.current()?.metadata;
    if (metadata === undefined) return undefined;
    const newest = segments.at(-1)?.number ?? 0;
    const run = segments.filter(({ number }, at) => newest - number === segments.length - 1 - at);
    const wholeFrom = newest - run.length + 1;
    const marginMs = historyMarginMs(metadata);
    const { isRecovering, recoveredAtMs } = this.#breaks;
    const history = segments.filter(({ isHistory }) => isHistory);
    return {
      wholeFrom,
      newest,
      sinceMs: wholeFrom === 1 ? this.#startedMs : Math.ceil(wholeSinceMs) + marginMs,
      recoveredAtMs: isRecovering ? Math.ceil(clock.wallMs()) + marginMs : recoveredAtMs,
      segments: history.length,
      bytes: history.reduce((sum, { bytes }) => sum + bytes, 0),
    };
  }

  /** Call it when a scheduled backup with this part has succeeded. */
  saved({ newest }: PartHistory): Promise<void> {
    return this.#env.history.saved(newest);
  }

  #follow(): void {
    const { history, metadata } = this.#env;
    const current = metadata.current()?.metadata;
    const isOn = current?.backup?.schedule.historyMs !== undefined;
    if (current === undefined || isOn === this.#isOn) return;
    this.#isOn = isOn;
    this.#inBackground('turn the backup history on or off', () => history.turn(isOn));
  }

  /** The latest backup has what the log held before it, so the gap begins there. */
  #noteLoss(droppedAtMs: number): void {
    const metadata = this.#env.metadata.current()?.metadata;
    if (metadata === undefined) return;
    const earlier = this.gap();
    const fromMs = Math.floor(metadata.backup?.last?.upToMs ?? this.#startedMs);
    const toMs = Math.ceil(droppedAtMs) + historyMarginMs(metadata);
    if (toMs <= Math.max(fromMs, earlier?.toMs ?? 0)) return;
    this.#save({ gap: { fromMs: earlier?.fromMs ?? fromMs, toMs } });
  }

  async #awaitRecovery(): Promise<void> {
    const { clock, isWhole, metadata, tasks } = this.#env;
    this.#save({ isRecovering: true });
    while (!isWhole() && !tasks.isStopping()) await tasks.pause(POLL_MS);
    const current = metadata.current()?.metadata;
    if (!isWhole() || current === undefined) return;
    const recoveredAtMs = Math.ceil(clock.wallMs()) + historyMarginMs(current);
    this.#save({ isRecovering: false, recoveredAtMs });
  }

  #save(change: Partial<Breaks>): void {
    const wanted = (this.#breaks = { ...this.#breaks, ...change });
    this.#inBackground('note a gap of the backup history', () =>
      this.#writes.run(async () => {
        if (wanted === this.#breaks)
          await this.#env.disk.replaceFile(FILE, utf8Encode(canonicalJson(wanted)));
      }),
    );
  }

  #inBackground(what: string, work: () => Promise<void>): void {
    const { log, tasks } = this.#env;
    if (tasks.isStopping()) return;
    tasks.spawn('backup history', () =>
      work().catch((error: unknown) => log.warn(`could not ${what}`, { error })),
    );
  }
}

function readBreaks(reader: JsonReader): Breaks {
  const gap = orUndefined(objectOf({ fromMs: count, toMs: count }));
  return reader.pick({ gap, isRecovering: flag, recoveredAtMs: count });
}
