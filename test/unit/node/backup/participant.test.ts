import { expect, it } from 'vitest';
import { NOTHING_YET } from '../../../../src/node/backup/part-messages.js';
import { Participant } from '../../../../src/node/backup/participant.js';

it('shows no less of a part while a restarted node counts its files again', async () => {
  const copied = [50, 0, 30, 70];
  const env = {
    ownId: 'a',
    clock: { monotonicMs: () => 0 },
    call: async () => ({ ...NOTHING_YET, bytes: 100, copiedBytes: copied.shift() }),
  } as unknown as ConstructorParameters<typeof Participant>[0];
  const participant = new Participant(env, { nodeId: 'a', name: 'n1' });
  const shown: number[] = [];
  while (copied.length > 0) {
    await participant.send({ step: 'poll', id: 'b' });
    shown.push(participant.shown.copiedBytes);
  }
  expect(shown).toEqual([50, 50, 50, 70]);
});
