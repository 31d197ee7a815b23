import type { RestoreStep } from '../../core/backup/snapshot.js';
import { asError } from '../../stdx/as-error.js';
import { ProgressLine } from '../data/progress-line.js';
import type { LiveText } from '../output/live-text.js';

interface ProgressOutput {
  readonly live: LiveText;
  readonly width: number;
  readonly note: (text: string) => Promise<void>;
}

const STEPS: Readonly<Record<RestoreStep, readonly [title: string, noun: string, unit: number]>> = {
  searching: ['finding the segments that hold that moment', 'node', 1],
  reading: ['reading the backup', 'megabyte', 1e6],
  merging: ['merging the replicas', 'record', 1],
  resuming: ['finding where the earlier run stopped', 'key', 1],
  writing: ['writing', 'key', 1],
  verifying: ['checking every key', 'key', 1],
};
const UPDATE_MS = 100;

/** Names each step of a restore, and draws its bar on a terminal. */
export class RestoreProgress {
  readonly #output: ProgressOutput;
  readonly #reached = new Map<RestoreStep, readonly [done: number, share: number]>();
  #current: { readonly step: RestoreStep; readonly line: ProgressLine } | undefined;
  /** Each piece of a resumed restore begins with a search, so steps can recur. */
  readonly #named = new Set<RestoreStep>();
  #updatedMs = 0;
  #drawn = Promise.resolve();
  #failure: Error | undefined;

  constructor(output: ProgressOutput) {
    this.#output = output;
  }

  /** @throws the error of an earlier write to standard error */
  update(step: RestoreStep, done: number, total: number): void {
    if (this.#failure !== undefined) throw this.#failure;
    const { live, width } = this.#output;
    const [title, noun, unit] = STEPS[step];
    const nowMs = performance.now();
    if (step !== this.#current?.step) {
      this.#current = { step, line: new ProgressLine(live, noun, width) };
      if (!this.#named.has(step)) this.note(title);
      this.#named.add(step);
    } else if (!live.paints || nowMs - this.#updatedMs < UPDATE_MS) return;
    const { line } = this.#current;
    this.#updatedMs = nowMs;
    // A retry repeats a piece, and the sizes of pieces are estimates.
    const [wasDone = 0, wasShare = 0] = this.#reached.get(step) ?? [];
    const count = Math.max(wasDone, done);
    const share = Math.max(wasShare, done / total);
    this.#reached.set(step, [count, share]);
    // Resuming alternates with writing, so a bar of its own would jump.
    const shown = step === 'resuming' ? undefined : share;
    this.#draw(() => line.update(Math.floor(count / unit), shown, nowMs));
  }

  note(text: string): void {
    const { live, note } = this.#output;
    this.#draw(() => live.end().then(() => note(text)));
  }

  async end(): Promise<void> {
    await this.#drawn;
    await this.#output.live.end();
  }

  #draw(write: () => Promise<void>): void {
    this.#drawn = this.#drawn.then(write).catch((error: unknown) => {
      this.#failure = asError(error);
    });
  }
}
