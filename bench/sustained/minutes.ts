import { Figures } from '../mission/figures.js';

/** Results for one minute. Latencies are assigned by scheduled start, stalls by end time. */
export interface Minute {
  readonly figures: Figures;
  /** CPU use of the whole process, in cores. */
  cpu: number;
}

const MINUTE_MS = 60_000;

/** Collects results per minute and in total. */
export class Minutes {
  readonly all = new Figures();
  readonly #beganMs = performance.now();
  readonly #minutes: Minute[] = [];
  readonly #onMinute: (minute: Minute, number: number) => void;
  #cpu = process.cpuUsage();
  #cpuAtMs = this.#beganMs;
  #closed = 0;

  constructor(onMinute: (minute: Minute, number: number) => void) {
    this.#onMinute = onMinute;
  }

  get list(): readonly Minute[] {
    return this.#minutes;
  }

  get tookMs(): number {
    return performance.now() - this.#beganMs;
  }

  latency(dueMs: number, ms: number): void {
    this.#at(dueMs).figures.latencies.record(ms);
    this.all.latencies.record(ms);
  }

  stall(endedMs: number, ms: number): void {
    this.#at(endedMs).figures.stalled(ms);
    this.all.stalled(ms);
  }

  /** Reports completed minutes. Call it frequently. */
  tick(): void {
    while (this.tookMs >= (this.#closed + 1) * MINUTE_MS) this.#close();
  }

  /** Reports the last minute, which may be partial. */
  end(): void {
    this.tick();
    if (this.#closed < this.#minutes.length) this.#close();
  }

  #at(atMs: number): Minute {
    return this.#nth(Math.max(0, Math.floor((atMs - this.#beganMs) / MINUTE_MS)));
  }

  #nth(index: number): Minute {
    while (this.#minutes.length <= index) this.#minutes.push({ figures: new Figures(), cpu: 0 });
    return this.#minutes[index]!;
  }

  #close(): void {
    const minute = this.#nth(this.#closed);
    const { user, system } = process.cpuUsage(this.#cpu);
    const nowMs = performance.now();
    minute.cpu = (user + system) / 1000 / Math.max(1, nowMs - this.#cpuAtMs);
    this.#cpu = process.cpuUsage();
    this.#cpuAtMs = nowMs;
    this.#closed += 1;
    this.#onMinute(minute, this.#closed);
  }
}
