import type { KvClient } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import type { CallKeys } from '../data-centres/ended-operation.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { MERCHANT, type Transfer } from './check-books.js';

/** `repeated` means that another call has applied the id. */
export type Paid = 'applied' | 'repeated' | 'refused';

/** One way in which a program may make a transfer. */
export interface Payment {
  readonly kind: string;
  readonly keysOf: (transfer: Transfer) => CallKeys;
  /** @throws KvError */
  readonly pay: (client: KvClient, transfer: Transfer) => Promise<Paid>;
}

export const BY_CONDITION: Payment = {
  kind: 'transfer by transact()',
  keysOf,
  pay: (client, transfer) => transact(client, transfer, writesOf(transfer)),
};

export const REVERSED: Payment = {
  ...BY_CONDITION,
  pay: (client, transfer) => transact(client, transfer, writesOf(transfer).toReversed()),
};

export const BY_FUNCTION: Payment = {
  kind: 'transfer by transaction()',
  keysOf,
  async pay(client, { marker, from, to, amount, id }) {
    const paid = await client.transaction(
      async (t): Promise<Paid> => {
        const balance = Number((await t.get(from)).text() ?? 0);
        if (balance < amount && from !== MERCHANT) return 'refused';
        t.put(from, String(balance - amount));
        t.add(to, amount);
        t.add(marker, 1);
        return 'applied';
      },
      { id, namespace: NAMESPACE },
    );
    return paid ?? 'repeated';
  },
};

/** Takes a seat if it is free, and adds only to the transfer's marker. */
export function bookingOf(seat: string): Payment {
  return {
    kind: 'booking',
    keysOf: ({ marker, id }) => ({ writes: [seat, marker], id }),
    async pay(client, { marker, id }) {
      const paid = await client.transaction(
        async (t): Promise<Paid> => {
          if ((await t.get(seat)).found) return 'refused';
          t.put(seat, marker);
          t.add(marker, 1);
          return 'applied';
        },
        { id, namespace: NAMESPACE },
      );
      return paid ?? 'repeated';
    },
  };
}

function keysOf({ marker, from, to, id }: Transfer): CallKeys {
  return { writes: [from, to, marker], id };
}

function writesOf({ marker, from, to, amount }: Transfer) {
  return [
    { kind: 'add', key: from, amount: -amount },
    { kind: 'add', key: to, amount },
    { kind: 'add', key: marker, amount: 1 },
  ] as const;
}

async function transact(
  client: KvClient,
  transfer: Transfer,
  writes: readonly ReturnType<typeof writesOf>[number][],
): Promise<Paid> {
  const { from, amount, id } = transfer;
  const covered = { kind: 'number', key: from, comparison: '>=', operand: amount } as const;
  const conditions = from === MERCHANT ? [] : [covered];
  const result = await client
    .transact({ conditions, writes }, { id, namespace: NAMESPACE })
    .catch(expected);
  if (result instanceof KvError) {
    if (result.code === 'KV_CONDITION_FAILED' && result.outcome === 'not_applied') return 'refused';
    throw result;
  }
  if (result.repeated === true) return 'repeated';
  transfer.versionMs = result.version.ms;
  return 'applied';
}
