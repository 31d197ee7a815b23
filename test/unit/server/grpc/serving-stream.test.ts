import { Duplex } from 'node:stream';
import { Metadata } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { SystemClock } from '../../../../src/host/system-clock.js';
import { createMeasures } from '../../../../src/measures/thread-sampler.js';
import { GrpcListener } from '../../../../src/server/grpc/grpc-listener.js';
import {
  ServingStream,
  type FrameServerCall,
  type Served,
} from '../../../../src/server/grpc/serving-stream.js';
import { LogRecorder, MetricsRecorder } from '../../../../src/sim/recorders.js';

const WAITING = 50_000;

function notCalled(): never {
  throw new Error('the stream must not call this');
}

/** Creates a call without a connection. The test emits the frames, and writes are discarded. */
function openCall(): FrameServerCall {
  const stream = new Duplex({
    read: () => undefined,
    write: (_chunk, _encoding, written) => {
      written();
    },
  });
  return Object.assign(stream, {
    cancelled: false,
    metadata: new Metadata(),
    getPeer: () => 'test',
    sendMetadata: notCalled,
    getDeadline: notCalled,
    getPath: notCalled,
    getHost: notCalled,
    getAuthContext: notCalled,
    getMetricsRecorder: notCalled,
  });
}

it('a stream replies to any number of queued requests that are rejected synchronously', () => {
  const env = { log: new LogRecorder().logger('test'), metrics: new MetricsRecorder() };
  const call = openCall();
  const first: ((response: string) => void)[] = [];
  let refused = 0;
  const stream = new ServingStream<Served, string>(
    call,
    {
      format: { chunkField: 1, messageBytes: () => 1024, bytesOf: () => 0, write: () => undefined },
      // One request at a time: all others wait for the first.
      limitBytes: 1,
      requestBytes: () => 1,
      requestsIn: () => new Array<Served>(1 + WAITING).fill({ remainingMs: 60_000 }),
      serve: (_request, _remainingMs, done) => {
        if (first.length === 0) {
          first.push(done);
          return;
        }
        refused += 1;
        done('refused');
      },
      ended: () => undefined,
    },
    {
      listener: new GrpcListener('test', { ...env, ...createMeasures(new SystemClock()) }),
      clock: new SystemClock(),
    },
  );
  stream.start();
  call.emit('data', Buffer.of(0));
  expect(stream.working()).toBe(1 + WAITING);
  expect(call.isPaused()).toBe(true);

  for (const done of first) done('late');
  expect(refused).toBe(WAITING);
  expect(stream.working()).toBe(0);
  expect(call.isPaused()).toBe(false);
});
