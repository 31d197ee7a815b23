import { describe, it } from 'vitest';
import { WriteQuorum } from '../../../src/node/coordinator/write-quorum.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { DroppedFrames } from '../../../src/store/loss/dropped-frames.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

const HUNT = { rule: 'acknowledged-write-lost', seeds: 24, nodes: 3, minutes: 0.6 } as const;

describe('the simulator detects a lost write when', () => {
  it('a node that lost its store confirms writes', async () => {
    const { faults } = parseScenario(`
      at 1s crash n3 for 9s
      at 1s partition c1,c2,c3 | n1,n2 for 9s
      at 1s clock of c1,c2,c3 -2m
      at 9s partition c4,c5,c6,n1 | n2,n3 for 15s
      at 9s pause n1 for 15s
      at 9s lose-store n2 for 1s`);
    const plant = inMethod(
      WriteQuorum.prototype,
      'settle',
      (settle) =>
        function (this: WriteQuorum, replica, state) {
          settle.call(this, replica, state === 'stored' ? 'confirmed' : state);
        },
    );
    await expectCaught({ ...HUNT, plant, faults });
  });

  it('a damaged last frame passes as a torn write', async () => {
    // Without clients, n2 stores no hints, so its last frame is likely to hold a write.
    const { faults } = parseScenario(`
      at 1s crash n3 for 9s
      at 0s partition c1,c2,c3,c4,c5,c6 | n2 for 9s
      at 9s crash n1 for 20s
      at 9s rot-tail n2 for 1s`);
    const plant = inMethod(DroppedFrames.prototype, 'touches', () => () => false);
    await expectCaught({ ...HUNT, plant, faults });
  });
});
