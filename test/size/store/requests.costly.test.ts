import { expect, it } from 'vitest';
import { measureRequests } from '../../../bench/size/requests.js';

it('a hit, a miss, a put and a scan page read a few index blocks, whatever the size of the slot', async () => {
  for (const scale of [0.2, 2]) {
    const rows = await measureRequests(scale);
    const blocks = Object.fromEntries(
      rows.map((row) => [row.operation, row.costs['index blocks']]),
    );

    expect(blocks.miss).toBe(0);
    expect(blocks.hit).toBeLessThanOrEqual(1);
    expect(blocks.put).toBeLessThanOrEqual(1);
    expect(blocks['scan page']).toBeLessThan(8);
  }
});
