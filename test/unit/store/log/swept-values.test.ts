import { expect, it } from 'vitest';
import { FieldWriter } from '../../../../src/core/fields.js';
import { ballotAt } from '../../../../src/core/serial/paxos-rules.js';
import { STATE_KIND, stateKey } from '../../../../src/core/serial/state-format.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { SweptValues } from '../../../../src/store/log/swept-values.js';

const ADDRESS = { namespace: 1, token: 2, partition: utf8Encode('bob') };
const PLACE = { segment: 1, position: 0, length: 60, savedBytes: 0, head: undefined };

/** Kind 0 is a generated id, and 1 a user's. */
function idOf(kind: number, ms: number): Uint8Array {
  return new FieldWriter().u8(kind).version(ballotAt(ms)).copy();
}

it('covers only the receipts of ids that were generated before the sweep', () => {
  const swept = new SweptValues();
  swept.note('receipts', 1_000);
  swept.note('values', 5_000);
  const keys = [
    ...[idOf(0, 999), idOf(0, 1_000), idOf(1, 999)].map((id) =>
      stateKey(STATE_KIND.receipt, ADDRESS, id),
    ),
    stateKey(STATE_KIND.head, ADDRESS),
  ];
  expect(keys.map((key) => swept.covers(key, PLACE))).toEqual([true, false, false, false]);
});
