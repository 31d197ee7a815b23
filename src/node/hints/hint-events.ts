import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ContextParts } from '../services.js';
import type { KeepOutcome } from './hint-store.js';

export interface HintEventsParts extends ContextParts<'clock' | 'events'> {
  readonly nameOf: (target: NodeId) => string;
}

interface UnreportedHints {
  kept: number;
  refused: number;
  /** Monotonic time. */
  reportedMs: number;
}

/**
 * Emits hint events for operators. Per-hint outcomes are aggregated into one report a minute per
 * target.
 */
export class HintEvents {
  readonly #parts: HintEventsParts;
  readonly #unreported = new Map<NodeId, UnreportedHints>();

  constructor(parts: HintEventsParts) {
    this.#parts = parts;
  }

  countKept(target: NodeId, outcome: KeepOutcome): void {
    const unreported = this.#unreportedFor(target);
    if (outcome === 'kept') unreported.kept += 1;
    else if (outcome !== 'failed') unreported.refused += 1;
  }

  /**
   * Reports the hints stored and rejected since the last report, if that was at least a minute ago.
   */
  tick(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [target, unreported] of this.#unreported)
      if (nowMs >= unreported.reportedMs + LIMITS.hintEventMs) this.#report(target, unreported);
  }

  reportBegun(target: NodeId, count: number): void {
    this.#reportNow(target);
    this.#emit('info', `started replaying ${hints(count)} to ${this.#parts.nameOf(target)}`);
  }

  reportEnded(
    target: NodeId,
    { delivered, left }: { readonly delivered: number; readonly left: number },
  ): void {
    this.#reportNow(target);
    const name = this.#parts.nameOf(target);
    const rest = left === 0 ? 'none left' : `${left} left`;
    this.#emit('info', `replayed ${hints(delivered)} to ${name}, ${rest}`);
  }

  reportPurged(target: NodeId, count: number): void {
    this.#reportNow(target);
    const name = this.#parts.nameOf(target);
    this.#emit('warn', `purged ${hints(count)} for ${name}; their ranges need repair`);
  }

  /** Reports stored hints before their replay or purge, because ticks stop once no hints remain. */
  #reportNow(target: NodeId): void {
    const unreported = this.#unreported.get(target);
    if (unreported !== undefined) this.#report(target, unreported);
  }

  #report(target: NodeId, unreported: UnreportedHints): void {
    const { kept, refused } = unreported;
    if (kept + refused === 0) return;
    unreported.reportedMs = this.#parts.clock.monotonicMs();
    unreported.kept = 0;
    unreported.refused = 0;
    const name = this.#parts.nameOf(target);
    if (kept > 0) this.#emit('info', `stored ${hints(kept)} for ${name}`);
    if (refused > 0)
      this.#emit(
        'warn',
        `has no room for ${hints(refused)} for ${name}; their ranges are marked for repair`,
      );
  }

  #unreportedFor(target: NodeId): UnreportedHints {
    return this.#unreported.getOrInsertComputed(target, () => ({
      kept: 0,
      refused: 0,
      reportedMs: Number.NEGATIVE_INFINITY,
    }));
  }

  #emit(severity: 'info' | 'warn', message: string): void {
    this.#parts.events.emit({ kind: 'hint', severity, message });
  }
}

function hints(count: number): string {
  return count === 1 ? '1 hint' : `${count} hints`;
}
