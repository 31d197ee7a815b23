/** A message's route and size. */
export interface MessageInfo {
  readonly from: string;
  readonly to: string;
  readonly bytes: number;
}

type Waiting = (() => void)[];

/** Tracks the cuts, clogs, resets and bandwidth queues that drop or delay messages. */
export class TrafficRules {
  /** A machine's data centre, which a cut can name instead of the machine. */
  dcOf: (machine: string) => string = () => 'dc1';
  readonly #cuts = new Map<string, number>();
  readonly #clogs = new Map<string, { depth: number; readonly waiting: Waiting }>();
  readonly #resets = new Map<string, number>();
  readonly #freeAtMs = new Map<string, number>();

  /** Cuts one direction. Cuts nest. */
  cut(from: string, to: string): void {
    const link = linkKey(from, to);
    this.#cuts.set(link, (this.#cuts.get(link) ?? 0) + 1);
  }

  heal(from: string, to: string): void {
    const link = linkKey(from, to);
    const depth = (this.#cuts.get(link) ?? 0) - 1;
    if (depth > 0) this.#cuts.set(link, depth);
    else this.#cuts.delete(link);
  }

  isCut(from: string, to: string): boolean {
    if (this.#cuts.size === 0) return false;
    const targets = [to, this.dcOf(to)];
    return [from, this.dcOf(from)].some((source) =>
      targets.some((target) => this.#cuts.has(linkKey(source, target))),
    );
  }

  /** Ends all cuts and clogs. */
  clear(): void {
    this.#cuts.clear();
    const clogs = [...this.#clogs.values()];
    this.#clogs.clear();
    for (const { waiting } of clogs) for (const arrive of waiting) arrive();
  }

  /** Starts holding messages in this direction. */
  clog(from: string, to: string): void {
    const link = linkKey(from, to);
    const clog = this.#clogs.get(link);
    if (clog === undefined) this.#clogs.set(link, { depth: 1, waiting: [] });
    else clog.depth += 1;
  }

  /** Ends one clog in this direction. Ending the last one delivers the held messages in order. */
  unclog(from: string, to: string): void {
    const link = linkKey(from, to);
    const clog = this.#clogs.get(link);
    if (clog === undefined) return;
    clog.depth -= 1;
    if (clog.depth > 0) return;
    this.#clogs.delete(link);
    for (const arrive of clog.waiting) arrive();
  }

  /** The queue of held messages, or undefined if this direction is not clogged. */
  clogOf(from: string, to: string): Waiting | undefined {
    return this.#clogs.size === 0 ? undefined : this.#clogs.get(linkKey(from, to))?.waiting;
  }

  /** Records a reset of the connections between two machines. */
  reset(one: string, other: string, atMs: number): void {
    this.#resets.set(linkKey(one, other), atMs);
    this.#resets.set(linkKey(other, one), atMs);
  }

  /** True when the connection has broken since the message was sent. */
  wasReset(from: string, to: string, sentMs: number): boolean {
    if (this.#resets.size === 0) return false;
    return (this.#resets.get(linkKey(from, to)) ?? Number.NEGATIVE_INFINITY) > sentMs;
  }

  /** Queues a message on its link and returns its queueing and transmission delay. */
  queue({ from, to, bytes }: MessageInfo, nowMs: number, bytesPerMs: number | undefined): number {
    if (bytesPerMs === undefined) return 0;
    const link = linkKey(from, to);
    const doneMs = Math.max(nowMs, this.#freeAtMs.get(link) ?? 0) + bytes / bytesPerMs;
    this.#freeAtMs.set(link, doneMs);
    return doneMs - nowMs;
  }
}

function linkKey(from: string, to: string): string {
  return `${from}>${to}`;
}
