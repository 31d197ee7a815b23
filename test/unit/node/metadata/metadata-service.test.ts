import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { EMPTY_LOG } from '../../../../src/core/metadata/metadata-log.js';
import { FRESH_ACCEPTOR } from '../../../../src/core/paxos/acceptor.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { LogService } from '../../../../src/node/metadata/metadata-service.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { LogRecorder, MetricsRecorder } from '../../../../src/sim/recorders.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';
import { idOf, initOf, nextEntry, nodeOf } from '../../../support/metadata/states.js';

const OPTIONS = { cacheBytes: 1 << 20, writeBufferBytes: 1 << 20, maxFileBytes: 1 << 20 };

it('a starting node neither votes for its own proposals nor proposes changes automatically', async () => {
  const scheduler = new Scheduler(eachTurn);
  let refusal: KvError | undefined = new KvError('KV_NOT_READY', 'the node is starting');
  const fail = (error: KvError): void => expect.fail(error.message);
  const service = new LogService({
    env: {
      clock: new SimProcess('n1', scheduler),
      random: new SeededRandom(1),
      log: new LogRecorder().logger('n1'),
      metrics: new MetricsRecorder(),
      buggify: () => false,
    },
    self: idOf(1),
    storage: await new MemoryDisk().openStorage('meta', OPTIONS),
    stored: { log: EMPTY_LOG, acceptor: FRESH_ACCEPTOR },
    peers: { linkTo: () => undefined, nameOf: () => 'n1' },
    liveness: {
      stateOf: () => 'up',
      hasFailed: () => false,
      addressesOf: () => undefined,
      linkFailure: () => undefined,
      livenessOf: () => undefined,
      peerLiveness: () => [],
      round: () => 0,
      intervalMs: () => 1000,
      clockOffsetMs: () => undefined,
    },
    events: { emit: () => undefined },
    readiness: { refusesToVote: () => refusal, fail },
    onFatal: fail,
  });
  await service.adopt(nextEntry(undefined, initOf(nodeOf(1))));
  service.start(nodeOf(1, { release: '0.2.0' }));
  await scheduler.advance(10_000);
  await expect(scheduler.settle(service.open(1_000), 5_000)).rejects.toThrow(
    '0 responded (n1 KV_NOT_READY)',
  );
  expect(service.current()?.metadata.epoch).toBe(1);
  refusal = undefined;
  service.resume();
  await scheduler.until(() => service.current()?.metadata.members[0]?.release === '0.2.0', 10_000);
  service.stop();
});
