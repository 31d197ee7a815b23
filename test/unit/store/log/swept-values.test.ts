import { expect, it } from 'vitest';
import { ballotAt } from '../../../../src/core/serial/paxos-rules.js';
import { STATE_KIND, stateKey } from '../../../../src/core/serial/state-format.js';
import { encodeId } from '../../../../src/node/serial/receipts.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { SweptValues } from '../../../../src/store/log/swept-values.js';

const ADDRESS = { namespace: 1, token: 2, partition: utf8Encode('bob') };
const PLACE = { segment: 1, position: 0, length: 60, savedBytes: 0, head: undefined };

it('covers only the receipts of ids that were generated before the sweep', () => {
  const swept = new SweptValues();
  swept.note('receipts', 1_000);
  swept.note('values', 5_000);
  const keys = [
    ...[ballotAt(999), ballotAt(1_000), '\0\0\0\0\0\0\0'].map((id) =>
      stateKey(STATE_KIND.receipt, ADDRESS, encodeId(id)),
    ),
    stateKey(STATE_KIND.head, ADDRESS),
  ];
  expect(keys.map((key) => swept.covers(key, PLACE))).toEqual([true, false, false, false]);
});
