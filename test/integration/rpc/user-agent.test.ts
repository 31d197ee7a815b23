import { expect, it, onTestFinished } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { METADATA_FORMAT } from '../../../src/core/metadata/cluster-metadata.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { GrpcListener } from '../../../src/server/grpc/grpc-listener.js';
import { rawMethod } from '../../../src/server/grpc/raw-method.js';
import type { FrameServerCall } from '../../../src/server/grpc/serving-stream.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';

it('the library states the newest metadata format that its release knows', async () => {
  const env = realEnv();
  const listener = new GrpcListener('client', env);
  const opened = new Promise<FrameServerCall>((session) => {
    listener.server.addService({ session: rawMethod(KvService.session) }, { session });
  });
  const host = '127.0.0.1';
  const port = await listener.listen({ host, port: 0 });
  const connection = new GrpcClientTransport(env).connect({ host, port });
  onTestFinished(() => {
    connection.close();
    listener.close();
  });
  connection.connect?.();
  expect(String((await opened).metadata.get('user-agent'))).toContain(
    `kv-format/${METADATA_FORMAT} `,
  );
});
