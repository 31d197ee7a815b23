import { describe, expect, it } from 'vitest';
import { Dispatcher } from '../../../src/client/operations/dispatcher.js';
import { KvError } from '../../../src/core/errors.js';
import { CorruptHealer } from '../../../src/node/coordinator/corrupt-healer.js';
import { TransactionCoordinator } from '../../../src/node/serial/transactions/transaction-coordinator.js';
import { equalBytes } from '../../../src/stdx/bytes.js';
import { both, expectCaught, inMethod, scripted } from '../../support/sim/find-violation.js';

/** The first failure falls into the excuse, and the later ones do not. */
const neverRecovers = inMethod(Dispatcher.prototype, 'run', (run) => {
  const failed = new WeakSet<Dispatcher>();
  return async function (this: Dispatcher, ...call) {
    if (failed.has(this)) throw new KvError('KV_UNAVAILABLE', 'an earlier call has failed');
    return await run.apply(this, call).catch((error: unknown) => {
      failed.add(this);
      throw error;
    });
  };
});

function failsOnOneCorruptCopy(): () => void {
  const keys: Uint8Array[] = [];
  const replicas = [{ node: 'n1', state: 'corrupt' }] as const;
  return both(
    inMethod(CorruptHealer.prototype, 'report', () => (copy) => void keys.push(copy.key)),
    inMethod(
      Dispatcher.prototype,
      'run',
      (run) =>
        async function (this: Dispatcher, request, options) {
          if (request.level === 'quorum' && keys.some((key) => equalBytes(key, request.key)))
            throw new KvError('KV_READ_TIMEOUT', 'a copy is corrupt', { replicas });
          return await run.call(this, request, options);
        },
    ),
  )();
}

const noReads = inMethod(
  Dispatcher.prototype,
  'run',
  (run) =>
    async function (this: Dispatcher, request, options) {
      if (request.kind === 'get') throw new KvError('KV_READ_TIMEOUT', 'no reply');
      return await run.call(this, request, options);
    },
);

const noWideTransactions = inMethod(
  TransactionCoordinator.prototype,
  'transact',
  () => () => Promise.reject(new KvError('KV_STORE_FAILED', 'the ledger cannot be written')),
);

describe('level-unavailable catches', () => {
  it.each([
    ['network-fault', 0.3, 'at 1s network loss 70% for 8s'],
    [
      'wrong-clocks',
      0.7,
      'at 1s clock of n1 +1h\nat 1s clock of n2 -1h\nat 9s clock of n1 -1h\nat 9s clock of n2 +1h',
    ],
    ['long-cut', 0.4, 'at 1s partition n1 | n2 | n3 for 12s'],
    ['long-outage', 0.7, 'at 1s crash n1,n2 for 27s'],
  ] as const)('a client that does not recover from %s', async (excuse, minutes, lines) => {
    const run = { minutes, ...scripted('nodes 3', lines) };
    const hunt = { plant: neverRecovers, rule: 'level-unavailable', seeds: 3 } as const;
    expect((await expectCaught({ ...hunt, ...run })).excused).toHaveProperty(excuse);
  });

  it('a call that fails for one corrupt copy of three', async () => {
    const run = {
      minutes: 0.4,
      ...scripted('nodes 3', 'at 3s rot n1', 'at 4s rot n1', 'at 5s rot n1'),
    };
    await expectCaught({
      plant: failsOnOneCorruptCopy,
      rule: 'level-unavailable',
      seeds: 3,
      ...run,
    });
  });
});

describe('while an excuse covers the whole run, never-succeeds catches', () => {
  it.each([
    ['lww', undefined, noReads],
    ['serial', 'serial', noReads],
    ['siblings', 'siblings', noReads],
    ['redis', 'redis', noWideTransactions],
  ] as const)('a kind of call that always fails in %s mode', async (_, mode, plant) => {
    const run = { mode, minutes: 0.4, ...scripted('nodes 3', 'at 0s network latency x2 for 24s') };
    await expectCaught({ plant, rule: 'never-succeeds', seeds: 2, ...run });
  });
});
