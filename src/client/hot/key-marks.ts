import type { Clock } from '../../env/clock.js';
import { byteText } from '../../stdx/byte-text.js';
import { LruCache } from '../../stdx/lru-cache.js';

/** How long a mark lasts, and the keys that can have one. */
const MARK_MS = 10_000;
const MAX_MARKS = 1_024;

interface NamedKey {
  readonly namespace: string;
  readonly key: Uint8Array;
}

/** A marked key, with its own copy of the bytes. It is the same object while the mark is renewed. */
export interface Mark extends NamedKey {
  readonly name: string;
  untilMs: number;
}

/** Remembers the keys that replies have shown to be hot. Without any, a lookup costs nothing. */
export class KeyMarks {
  readonly #clock: Clock;
  readonly #marks = new LruCache<string, Mark>({ maxEntries: MAX_MARKS });
  /** When the newest mark ends. */
  #untilMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  find(of: NamedKey): Mark | undefined {
    if (this.#marks.size === 0) return undefined;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#untilMs) this.#marks.clear();
    const mark = this.#marks.get(nameOf(of));
    return mark !== undefined && nowMs < mark.untilMs ? mark : undefined;
  }

  /** Marks the key, or renews its mark. */
  add(of: NamedKey): void {
    const name = nameOf(of);
    const untilMs = this.#clock.monotonicMs() + MARK_MS;
    const known = this.#marks.get(name);
    this.#untilMs = untilMs;
    if (known !== undefined) known.untilMs = untilMs;
    else
      this.#marks.set(name, {
        name,
        namespace: of.namespace,
        key: new Uint8Array(of.key),
        untilMs,
      });
  }
}

function nameOf({ namespace, key }: NamedKey): string {
  return `${namespace.length} ${namespace}${byteText(key)}`;
}
