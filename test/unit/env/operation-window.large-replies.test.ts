import { expect, it } from 'vitest';
import { OperationWindow, WindowPlace } from '../../../src/env/operation-window.js';

it('sends a read that is larger than the window, whatever the sizes of earlier replies', async () => {
  const window = new OperationWindow({ monotonicMs: () => 0 });
  const sent: WindowPlace[] = [];
  const read = (): void => {
    const operation = { begin: () => sent.push(place), refuse: () => undefined };
    const place = new WindowPlace(operation, {
      requestBytes: 7,
      timeoutMs: 5000,
      awaitsValue: true,
    });
    window.enter(place);
  };
  // The estimate of a reply's size decays through fractions, whose sums do not cancel exactly.
  for (let round = 0; round < 50; round++) {
    for (const valueBytes of [1, 3, 11, 5]) {
      window.recordReply(valueBytes);
      read();
      await Promise.resolve();
    }
    for (const place of sent.splice(0)) window.withdraw(place);
    window.recordReply(1_000_000 + round);
    read();
    await Promise.resolve();
    expect(sent).toHaveLength(1);
    for (const place of sent.splice(0)) window.withdraw(place);
    for (let reply = 0; reply < 400; reply++) window.recordReply(1);
  }
});
