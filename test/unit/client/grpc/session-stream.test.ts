import { expect, it } from 'vitest';
import { SessionStream } from '../../../../src/client/grpc/session-stream.js';
import { systemEnv } from '../../../../src/client/grpc/system-env.js';
import { QueueFull } from '../../../../src/client/transport.js';
import { LIMITS } from '../../../../src/core/limits.js';
import type { ClientRequest } from '../../../../src/core/operations.js';
import { Connection } from '../../../../src/rpc/connection.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { endpointOf } from '../../../support/processes/real-node.js';
import { unusedAddress } from '../../../support/processes/unused-address.js';

it('a full session queue rejects an operation with QueueFull', async () => {
  const env = systemEnv();
  const stream = new SessionStream(
    new Connection(endpointOf(await unusedAddress()), env.clock),
    env,
  );
  const request: ClientRequest = {
    kind: 'put',
    key: utf8Encode('k'),
    value: new Uint8Array(LIMITS.sessionQueueBytes),
    namespace: 'default',
    level: '',
    trace: false,
    version: undefined,
    ttlMs: undefined,
  };
  const ends: unknown[] = [];
  for (let i = 0; i < 2; i++) stream.operate(request, 1_000, (result) => ends.push(result));
  // Nothing has been sent yet. The queued operation ends when the stream closes.
  expect(ends).toEqual([expect.any(QueueFull)]);
  stream.close();
});
