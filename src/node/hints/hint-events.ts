import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';
import type { EventSink } from '../services.js';
import type { KeepOutcome } from './hint-store.js';

export interface HintEventsParts {
  readonly clock: Clock;
  readonly events: EventSink;
  readonly nameOf: (target: NodeId) => string;
}

interface Told {
  kept: number;
  refused: number;
  /** Monotonic time. */
  toldMs: number;
}

/**
 * Emits hint events for operators. Per-hint outcomes are aggregated into one report a minute per
 * target.
 */
export class HintEvents {
  readonly #parts: HintEventsParts;
  readonly #untold = new Map<NodeId, Told>();

  constructor(parts: HintEventsParts) {
    this.#parts = parts;
  }

  kept(target: NodeId, outcome: KeepOutcome): void {
    const told = this.#toldOf(target);
    if (outcome === 'kept') told.kept += 1;
    else if (outcome !== 'failed') told.refused += 1;
  }

  /**
   * Reports the hints stored and rejected since the last report, if that was at least a minute ago.
   */
  tick(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [target, told] of this.#untold)
      if (nowMs >= told.toldMs + LIMITS.hintEventMs) this.#tell(target, told);
  }

  begun(target: NodeId, count: number): void {
    this.#tellNow(target);
    this.#emit('info', `started replaying ${hints(count)} to ${this.#parts.nameOf(target)}`);
  }

  ended(
    target: NodeId,
    { delivered, left }: { readonly delivered: number; readonly left: number },
  ): void {
    this.#tellNow(target);
    const name = this.#parts.nameOf(target);
    const rest = left === 0 ? 'none left' : `${left} left`;
    this.#emit('info', `replayed ${hints(delivered)} to ${name}, ${rest}`);
  }

  purged(target: NodeId, count: number): void {
    this.#tellNow(target);
    const name = this.#parts.nameOf(target);
    this.#emit('warn', `purged ${hints(count)} for ${name}; their ranges need repair`);
  }

  /** Reports stored hints before their replay or purge, because ticks stop once no hints remain. */
  #tellNow(target: NodeId): void {
    const told = this.#untold.get(target);
    if (told !== undefined) this.#tell(target, told);
  }

  #tell(target: NodeId, told: Told): void {
    const { kept, refused } = told;
    if (kept + refused === 0) return;
    told.toldMs = this.#parts.clock.monotonicMs();
    told.kept = 0;
    told.refused = 0;
    const name = this.#parts.nameOf(target);
    if (kept > 0) this.#emit('info', `stored ${hints(kept)} for ${name}`);
    if (refused > 0)
      this.#emit(
        'warn',
        `has no room for ${hints(refused)} for ${name}; their ranges are marked for repair`,
      );
  }

  #toldOf(target: NodeId): Told {
    let told = this.#untold.get(target);
    if (told === undefined) {
      told = { kept: 0, refused: 0, toldMs: Number.NEGATIVE_INFINITY };
      this.#untold.set(target, told);
    }
    return told;
  }

  #emit(severity: 'info' | 'warn', message: string): void {
    this.#parts.events.emit({ kind: 'hint', severity, message });
  }
}

function hints(count: number): string {
  return count === 1 ? '1 hint' : `${count} hints`;
}
