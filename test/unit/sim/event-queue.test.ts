import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EventQueue } from '../../../src/sim/event-queue.js';

interface Due {
  readonly atMs: number;
  readonly added: number;
}

describe('the event queue', () => {
  it('orders events by time, then by insertion', async () => {
    // A small range of times produces many ties. Undefined means take the next event.
    const steps = fc.array(fc.option(fc.integer({ min: 0, max: 9 }), { nil: undefined }), {
      maxLength: 200,
    });
    await fc.assert(
      fc.property(steps, (times) => {
        const queue = new EventQueue<Due>();
        const model: Due[] = [];
        for (const [added, atMs] of times.entries()) {
          if (atMs === undefined) expect(queue.take()).toBe(model.shift());
          else {
            const event = { atMs, added };
            queue.add(atMs, event);
            model.push(event);
            model.sort((a, b) => a.atMs - b.atMs || a.added - b.added);
          }
          expect(queue.peek()).toBe(model[0]);
          expect(queue.nextMs()).toBe(model[0]?.atMs);
        }
        expect(model.map(() => queue.take())).toEqual(model);
        expect(queue.take()).toBeUndefined();
      }),
    );
  });
});
