import { KvError } from '../../core/errors.js';
import { differingRanges, type KeyBounds, type Span } from '../../core/hash-tree/spans.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { differingParts, type PartRun } from '../../core/repair/slot-parts.js';
import { namespaceOfData } from '../../core/version/data-key.js';
import type { Random } from '../../env/random.js';
import { compareBytes, equalBytes } from '../../stdx/bytes.js';
import { dataOfSlots } from '../../store/api/access.js';
import { callPartner, type RepairPartner } from './repair-partner.js';

/** Where a slot differs. With neither `parts` nor `ranges`, the whole slot is listed. */
export interface SlotDifference {
  readonly slot: number;
  /** A partner found the slot too large to sum. */
  readonly isLarge: boolean;
  readonly parts?: readonly PartRun[] | undefined;
  readonly ranges?: readonly KeyBounds[] | undefined;
}

export interface SlotComparisonParts {
  readonly partners: readonly RepairPartner[];
  readonly random: Pick<Random, 'nextU32'>;
  /** Throws if the repair is aborted. */
  readonly checkpoint: () => void;
}

type SlotSums = Extract<RepairReply, { kind: 'sums' }>['slots'];

/**
 * Finds where slots differ, so that the rest need not be listed. Small slots are summed from their
 * heads. Large slots have spans, which are compared without reading anything.
 */
export class SlotComparison {
  readonly #parts: SlotComparisonParts;

  constructor(parts: SlotComparisonParts) {
    this.#parts = parts;
  }

  /**
   * Compares as many leading slots as every partner can sum in one request, and at least one.
   * @throws KvError if a request to a partner fails
   */
  async compare(slots: readonly number[]): Promise<readonly SlotDifference[]> {
    const { partners } = this.#parts;
    const some = slots.slice(0, REPAIR_LIMITS.sumSlots);
    const sums = await this.#fetchSums(some);
    const summed = Math.min(some.length, ...sums.map(({ length }) => length));
    return some.slice(0, summed).map((slot, i) => {
      const replicas = sums.flatMap((of) => of[i] ?? []);
      const isLarge = replicas.length < partners.length;
      return { slot, isLarge, parts: isLarge ? undefined : differingParts(replicas) };
    });
  }

  /**
   * Returns the key ranges in which a large slot differs, or undefined if they are unknown.
   * @throws KvError if a request to a partner fails
   */
  async rangesOf(slot: number): Promise<readonly KeyBounds[] | undefined> {
    const { partners, checkpoint } = this.#parts;
    const replies = await Promise.all(partners.map((one) => spansOf(one, slot, checkpoint)));
    const replicas = replies.filter((spans) => spans !== undefined);
    const first = replicas[0]?.[0];
    if (first === undefined || replicas.length < partners.length) return undefined;
    const bounds = dataOfSlots(namespaceOfData(first.start), { from: slot, to: slot + 1 });
    if (!replicas.every((spans) => isDivisionOf(bounds, spans))) return undefined;
    return differingRanges(replicas, bounds.lt);
  }

  async #fetchSums(slots: readonly number[]): Promise<readonly SlotSums[]> {
    const { partners, random } = this.#parts;
    const seed = { hi: random.nextU32(), lo: random.nextU32() };
    return await Promise.all(
      partners.map(async (partner) => {
        const reply = await callPartner(partner, { kind: 'sums', slots, seed }, 'sums');
        if (reply.slots.length === 0)
          throw new KvError('KV_UNREACHABLE', `${partner.name} sent no slot sums`);
        return reply.slots;
      }),
    );
  }
}

/**
 * Returns all spans that a partner has for a slot, waiting while it divides the slot. Returns
 * undefined if its pages do not fit together, because spans were merged in between.
 * @throws KvError
 */
export async function spansOf(
  partner: RepairPartner,
  slot: number,
  checkpoint: () => void,
): Promise<readonly Span[] | undefined> {
  const all: Span[] = [];
  let from: Uint8Array | undefined;
  for (let waits = 0; waits < REPAIR_LIMITS.spanWaits;) {
    checkpoint();
    const { spans, next } = await callPartner(partner, { kind: 'spans', slot, from }, 'spans');
    const [first] = spans;
    if (first === undefined) {
      waits += 1;
      continue;
    }
    if (from !== undefined && !equalBytes(first.start, from)) return undefined;
    all.push(...spans);
    if (next === undefined) return all;
    if (compareBytes(next, first.start) <= 0) return undefined;
    from = next;
  }
  throw new KvError(
    'KV_NOT_READY',
    `${partner.name} is still preparing a large part of its data for repair`,
  );
}

/** Whether the spans start where the slot does, ascend, and stay within it. */
function isDivisionOf({ gte, lt }: KeyBounds, spans: readonly Span[]): boolean {
  return (
    equalBytes(spans[0]!.start, gte) &&
    spans.every(({ start }, i) => compareBytes(start, spans[i + 1]?.start ?? lt) < 0)
  );
}
