import { expect, it } from 'vitest';
import { NO_CUT_OFFS } from '../../../../src/core/repair/cut-offs.js';
import { encodeLockTable, type FinalWrite } from '../../../../src/core/serial/lock-table.js';
import { ballotAt, quorumStateOf } from '../../../../src/core/serial/paxos-rules.js';
import type { PartitionState, Proposal } from '../../../../src/core/serial/serial-messages.js';
import { DEFAULT_SETTINGS } from '../../../../src/core/settings.js';
import type { Version } from '../../../../src/core/version/version.js';
import { isAmendable, voteFor } from '../../../../src/node/serial/paxos/amendment.js';
import { Draft } from '../../../../src/node/serial/paxos/draft.js';
import { gatherRange } from '../../../../src/node/serial/paxos/range-read.js';
import { dataOfToken } from '../../../../src/node/pages/scan-range.js';
import { finalRecords } from '../../../../src/node/serial/transactions/final-records.js';
import { encodeDataKey } from '../../../../src/core/version/data-key.js';
import { tokenOf } from '../../../../src/core/ring/token.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

const [INTENT, RIVAL, COMMIT] = [ballotAt(10), ballotAt(20), ballotAt(30)];
const [A, B] = [utf8Encode('{k}a'), utf8Encode('{k}b')];
const address = { namespace: 1, token: tokenOf(A), partition: utf8Encode('k') };
const amended = voteFor({
  version: INTENT,
  step: { kind: 'resolve', attempt: INTENT, version: INTENT, outcome: undefined, above: COMMIT },
});

function put(key: Uint8Array): FinalWrite {
  return { key, value: key, expiresAtMs: undefined, hasTtl: false, originMs: undefined };
}

function intending(write: FinalWrite): Proposal {
  const report = { sums: [], refusal: undefined, validUntilMs: undefined };
  const holder = { attempt: INTENT, age: INTENT, holdMs: 1, coordinator: 'n1', decider: B };
  const intent = { version: INTENT, id: undefined, reads: [], writes: [write], report, ...holder };
  const lockTable = encodeLockTable({ intents: [intent], outcomes: [] });
  return { version: INTENT, after: undefined, receipts: [], records: [], lockTable };
}

function recordOf(key: Uint8Array, version: Version): Uint8Array {
  return finalRecords(address, [put(key)], version)[0]!.record.encoded;
}

/** Reads `A` and `B` from replicas that agree on the amendment, which has written `A`. */
async function needsBallot(versionOfB: Version, how: 'keys' | 'range'): Promise<boolean> {
  const keys = [A, B];
  const copies = [recordOf(A, COMMIT), recordOf(B, versionOfB)];
  const votes = { head: amended, open: undefined, watermarkMs: 0 };
  const states: PartitionState[] = [{ kind: 'state', copies, receipts: [], ...votes }];
  const quorumState = quorumStateOf(states, (passes) => passes(0));
  const range = { ...dataOfToken(1, address.token), prefix: new Uint8Array(0), wantsValues: true };
  const page = {
    until: range.lt,
    copies: copies.map((bytes, at) => ({
      dataKey: encodeDataKey({ ...address, key: keys[at]! }),
      bytes,
      length: bytes.length,
    })),
  };
  const ask = () => Promise.resolve(undefined);
  const sources = { address, states, quorumState, ask, repair: () => {}, hasTime: () => true };
  return new Draft({
    address,
    settings: DEFAULT_SETTINGS,
    defaultTtlMs: undefined,
    purged: NO_CUT_OFFS,
    keys: how === 'keys' ? keys : [],
    scanned:
      how === 'range' ? new Map([['', await gatherRange(sources, range, [page])]]) : undefined,
    states,
    quorumState,
    nowMs: 40,
    expiry: { earliestMs: () => 40, latestMs: () => 40 },
  }).needsDecision;
}

it('an append is never amended, because a rival could append below its key', () => {
  expect(isAmendable(intending(put(A)))).toBe(true);
  expect(isAmendable(intending({ ...put(A), isAppend: true }))).toBe(false);
});

it.each(['keys', 'range'] as const)(
  "a read of %s takes a ballot for a rival's record below the amendment's version",
  async (how) => {
    expect(await needsBallot(ballotAt(5), how)).toBe(false);
    expect(await needsBallot(RIVAL, how)).toBe(true);
  },
);
