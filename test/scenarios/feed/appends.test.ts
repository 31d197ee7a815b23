import { expect, it } from 'vitest';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { defined } from '../../support/defined.js';
import { collect } from '../../support/scan/scan-cluster.js';
import { transactionCluster } from '../../support/serial/transaction-cluster.js';

it.each([
  ['all keys', (): string => ''],
  ['its own key', (key: string): string => key],
])('a feed of %s has an acknowledged append whose intent is still there', async (_, prefixOf) => {
  const { cluster, hooks, wait } = await transactionCluster(undefined, { changesMs: 60_000 });
  const { client } = cluster.client('consumer');
  let isHeld = true;
  const held: string[] = [];
  // The coordinator's `resolve` is lost, so only a waiter ends the intent.
  hooks.intercept = ({ kind }, partition) => {
    if (kind !== 'resolve' || !isHeld) return undefined;
    held.push(partition);
    return Promise.withResolvers<never>().promise;
  };
  const writes = [
    { kind: 'add', key: 'ada', amount: 5 },
    { kind: 'append', key: '{outbox}', value: 'job' },
  ] as const;
  const { appended } = await cluster.run(client.transact({ writes }, { namespace: NAMESPACE }));
  await wait(300);
  isHeld = false;
  expect(held).toEqual(['outbox']);
  const key = defined(appended?.[0]).keyText();
  const history = client.changes({
    namespace: NAMESPACE,
    prefix: prefixOf(key),
    history: true,
    follow: false,
  });
  expect((await cluster.run(collect(history))).map((one) => one.keyText())).toContain(key);
});
