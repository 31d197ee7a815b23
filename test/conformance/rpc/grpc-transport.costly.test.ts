import type { Transport } from '../../../src/env/transport.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { nextTurn } from '../../../src/host/turn.js';
import { createMeasures } from '../../../src/measures/thread-sampler.js';
import { GrpcTransport } from '../../../src/node/io/grpc/grpc-transport.js';
import { SystemRandom } from '../../../src/server/process/system-random.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { transportConformance } from './transport-suite.js';

transportConformance('gRPC', async () => {
  const opened: Transport[] = [];
  return {
    open: async (address) => {
      const clock = new SystemClock();
      const transport = new GrpcTransport({
        clock,
        ...createMeasures(clock),
        random: new SystemRandom(),
        log: new LogRecorder().logger('test'),
        metrics: new MetricsRecorder(),
      });
      opened.push(transport);
      const host = '127.0.0.1';
      const port = await transport.listen({ host, port: address?.port ?? 0 });
      return { transport, address: { host, port } };
    },
    until: async (condition) => {
      while (!condition()) await nextTurn();
    },
    close: async () => {
      for (const transport of opened) await transport.close();
    },
  };
});
