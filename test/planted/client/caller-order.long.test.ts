import { it } from 'vitest';
import { isWrite } from '../../../src/core/operations.js';
import { Coordinator } from '../../../src/node/coordinator/coordinator.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { DurableHlc } from '../../../src/store/hlc-service.js';
import { both, expectCaught, inMethod } from '../../support/sim/find-violation.js';

it('the simulator catches a node that ignores what its caller has seen', async () => {
  const carried = new WeakSet<object>();
  const plant = both(
    inMethod(
      Coordinator.prototype,
      'execute',
      (right) =>
        function (this: Coordinator, request, ...rest) {
          if (isWrite(request) && request.version !== undefined) carried.add(request.version);
          right.call(this, request, ...rest);
        },
    ),
    inMethod(
      DurableHlc.prototype,
      'observe',
      (right) =>
        function (this: DurableHlc, stamp) {
          if (!carried.has(stamp)) right.call(this, stamp);
        },
    ),
  );
  // Each further client would spread the later time to the other nodes.
  const scenario = parseScenario('nodes 9\nclients 1\nminutes 0.5\nat 1s clock of n1,n2 +3s');
  await expectCaught({ plant, rule: 'behind-own-history', mode: 'serial', seeds: 5, ...scenario });
});
