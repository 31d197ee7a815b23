import type { AppendedKey } from '../../client/appended-key.js';
import type { KvClient } from '../../client/client.js';
import type { TransactionInput } from '../../client/input/transaction-input.js';
import { expected, KvError } from '../../core/errors.js';
import { assert } from '../../stdx/assert.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { Reading, type Reader } from './reading.js';
import { isRange, type Test, type Transfer } from './transfer.js';

/** `repeated` means that another call has applied the id. A refusal has what made a test fail. */
export type Paid = 'applied' | 'repeated' | Reading;

/** One way in which a program may make a transfer. */
export interface Payment {
  readonly kind: string;
  /** @throws KvError */
  readonly pay: (client: KvClient, transfer: Transfer) => Promise<Paid>;
}

export const BY_CONDITION: Payment = { kind: 'transact()', pay: transact };

/** The first key of a call is its anchor. */
export const REVERSED: Payment = {
  kind: 'transact()',
  pay: (client, transfer) => transact(client, transfer, (list) => list.toReversed()),
};

export const BY_FUNCTION: Payment = {
  kind: 'transaction()',
  async pay(client, transfer) {
    const { tests, writes, id } = transfer;
    const appended = new Map<string, AppendedKey>();
    const paid = await client.transaction(
      async (t): Promise<Paid> => {
        const reading = new Reading();
        const verdicts = await Promise.all(tests.map((test) => reading.test(t, test)));
        if (verdicts.includes(false)) return reading;
        for (const write of writes) {
          const { key } = write;
          const read = reading.entries.get(key)?.value;
          if (write.kind === 'delete') t.delete(key);
          else if (write.kind === 'put') t.put(key, write.value, { ttlMs: write.ttlMs });
          else if (write.kind === 'append') appended.set(key, t.append(key, write.value));
          else if (read === undefined) t.add(key, write.amount);
          else t.put(key, String(Number(read) + write.amount));
        }
        return 'applied';
      },
      { id, namespace: NAMESPACE },
    );
    if (paid === 'applied')
      transfer.results = new Map([...appended].map(([prefix, key]) => [prefix, key.keyText()]));
    return paid ?? 'repeated';
  },
};

export function readerOf(client: KvClient): Reader {
  return {
    get: (key) => client.get(key, { namespace: NAMESPACE }),
    scan: (options) => client.scan({ namespace: NAMESPACE, ...options }),
  };
}

async function transact(
  client: KvClient,
  transfer: Transfer,
  inOrder = <T>(list: readonly T[]) => list,
): Promise<Paid> {
  const tests = inOrder(transfer.tests);
  const writes = inOrder(transfer.writes);
  const reading = new Reading();
  for (const test of tests.filter(isRange))
    if (!(await reading.test(readerOf(client), test))) return new Reading();
  const conditions = tests.map((test) => conditionOf(test, reading));
  const result = await client
    .transact({ conditions, writes }, { id: transfer.id, namespace: NAMESPACE })
    .catch(expected);
  if (result instanceof KvError) return refusalOf(result, tests);
  if (result.repeated === true) return 'repeated';
  const keysOf = (kind: string) => writes.filter((one) => one.kind === kind).map(({ key }) => key);
  transfer.version = result.version;
  transfer.results = new Map([
    ...keysOf('add').map((key, at) => [key, String(result.sums?.[at])] as const),
    ...keysOf('append').map((key, at) => [key, String(result.appended?.[at]?.keyText())] as const),
  ]);
  return 'applied';
}

function conditionOf(
  test: Test,
  { entries }: Reading,
): NonNullable<TransactionInput['conditions']>[number] {
  const { key } = test;
  if (test.kind === 'value' || test.kind === 'absent') return test;
  if (test.kind === 'covers')
    return { kind: 'number', key, comparison: '>=', operand: test.amount };
  const listed = [...entries].flatMap(([one, entry]) => (entry ? { key: one, ...entry } : []));
  const to = test.kind === 'first' ? `${test.first}\0` : undefined;
  return { kind: 'range', prefix: key, to, entries: listed };
}

/** @throws the error, unless a condition has failed */
function refusalOf(error: KvError, tests: readonly Test[]): Reading {
  if (error.condition === undefined || error.outcome !== 'not_applied') throw error;
  const test = tests[error.condition.index]!;
  const reading = new Reading();
  if (isRange(test)) return reading;
  reading.note(test.key, error.condition);
  assert(!reading.passes(test), `a refusal shows a key that fails its test: ${error.message}`);
  return reading;
}
