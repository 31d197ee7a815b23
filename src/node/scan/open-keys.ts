import { KvError } from '../../core/errors.js';
import { slotOf } from '../../core/ring/token.js';
import { matchesKey } from '../../core/scan/scan-filter.js';
import type { PageRequestBody } from '../../core/scan/scan-messages.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { compareBytes } from '../../stdx/bytes.js';
import type { Lane } from '../serial/lanes.js';
import { dataBound } from '../store/data-range.js';
import type { LocalPage } from './page-read.js';
import { SCAN_LIMITS } from './scan-limits.js';
import { higher, isBelow, lower } from './scan-range.js';

const NO_BYTES = new Uint8Array(0);

/** Lists the keys of open proposals. Such a write may be acknowledged, yet in nobody's records. */
export function listOpenKeys(
  unsettled: Iterable<Lane>,
  namespace: number,
  body: PageRequestBody,
): LocalPage {
  const { gte, runs } = body;
  const keys: Uint8Array[] = [];
  let until = body.lt;
  let failure: KvError | undefined;
  for (const { address, open, damagedBelow } of unsettled) {
    const { token } = address;
    const slot = slotOf(token);
    if (address.namespace !== namespace || !runs.some(({ from, to }) => from <= slot && slot < to))
      continue;
    if (damagedBelow !== undefined && isBelow(gte, dataBound(namespace, token + 1))) {
      until = lower(until, higher(gte, dataBound(namespace, token)));
      failure = new KvError('KV_CORRUPT', 'the Paxos state of a partition is unreadable');
    }
    for (const { key } of open?.proposal.records ?? [])
      if (matchesKey(body, key)) keys.push(encodeDataKey({ namespace, token, key }));
  }
  const first = firstKeys(
    keys.filter((key) => !isBelow(key, gte)),
    until,
  );
  const copies = first.keys.map((dataKey) => ({ dataKey, bytes: NO_BYTES, length: 0 }));
  return { copies, until: first.until, failure };
}

/** Returns as many distinct keys below `lt` as one reply lists, and where that reply ends. */
function firstKeys(
  all: readonly Uint8Array[],
  lt: Uint8Array,
): { readonly keys: readonly Uint8Array[]; readonly until: Uint8Array } {
  const keys = all
    .filter((key) => isBelow(key, lt))
    .sort(compareBytes)
    .filter((key, at, sorted) => at === 0 || isBelow(sorted[at - 1]!, key));
  return { keys: keys.slice(0, SCAN_LIMITS.openKeys), until: keys[SCAN_LIMITS.openKeys] ?? lt };
}
