import { KvError } from '../../core/errors.js';
import type { SentCopy } from '../../core/repair/repair-messages.js';
import { tokenOfData } from '../../core/version/data-key.js';
import { callPartner, type RepairPartner } from './repair-partner.js';

/**
 * Sends records once to the partners that are in the same other data centre and need the same ones.
 * One of them applies the records and forwards them.
 *
 * Returns, by the index of each such partner, whether it has applied them. The caller sends directly
 * to the rest, which also shows the reason for a failure.
 */
export function forwardCopies(
  partners: readonly RepairPartner[],
  copiesAt: readonly (readonly SentCopy[])[],
): ReadonlyMap<number, Promise<boolean>> {
  const applied = new Map<number, Promise<boolean>>();
  for (const [first, copies] of copiesAt.entries()) {
    const dc = partners[first]!.remote?.dc;
    if (dc === undefined || copies.length === 0 || applied.has(first)) continue;
    const group = [...partners.keys()].filter(
      (partnerIndex) =>
        partners[partnerIndex]!.remote?.dc === dc && isSame(copiesAt[partnerIndex]!, copies),
    );
    if (group.length < 2) continue;
    const sent = send(
      group.map((partnerIndex) => partners[partnerIndex]!),
      copies,
    );
    for (const partnerIndex of group)
      applied.set(
        partnerIndex,
        sent.then((done) => done.includes(partners[partnerIndex]!)),
      );
  }
  return applied;
}

/** Returns the partners that have applied the records. */
async function send(
  group: readonly RepairPartner[],
  copies: readonly SentCopy[],
): Promise<readonly RepairPartner[]> {
  // The partners take turns as the forwarder, because only the forwarder's reply reports its load
  // to the throttle.
  const forwarder = group[tokenOfData(copies[0]!.dataKey) % group.length]!;
  const forwardTo = group.flatMap((one) => (one === forwarder ? [] : (one.remote?.nodeId ?? [])));
  try {
    const request = { kind: 'apply', copies, drops: [], forwardTo } as const;
    const { forwarded = [] } = await callPartner(forwarder, request, 'applied');
    return group.filter((one) => one === forwarder || forwarded.includes(one.remote?.nodeId ?? ''));
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return [];
  }
}

function isSame(a: readonly SentCopy[], b: readonly SentCopy[]): boolean {
  return a.length === b.length && a.every(({ record }, i) => record === b[i]!.record);
}
