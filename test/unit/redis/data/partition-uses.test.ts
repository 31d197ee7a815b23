import { expect, it } from 'vitest';
import { PartitionUses } from '../../../../src/redis/data/partition-uses.js';
import { ByQueueName } from '../../../../src/redis/data/queue-name.js';

const keysOf = (...names: string[]) => names.map((name) => Buffer.from(name));

it('a job takes the partition with the most open jobs, then one with a queue, then its first', () => {
  const queues = new ByQueueName<true>();
  const uses = new PartitionUses(queues);
  const open = [
    uses.enter(keysOf('ada', 'shop', '{fees}:a', '{fees}:b')),
    uses.enter(keysOf('bob', 'kiosk', 'fees')),
    uses.enter(keysOf('eve', 'shop', 'fees')),
  ];
  expect(open.map(({ name }) => name.id)).toEqual(['ada', 'fees', 'fees']);
  for (const { leave } of open) leave();
  queues.set({ kind: 'cross-partition', id: 'shop' }, true);
  expect(uses.enter(keysOf('dan', 'fees', 'shop')).name.id).toBe('shop');
});
