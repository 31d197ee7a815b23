import { expect, it, onTestFinished } from 'vitest';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { openSecuredPort } from '../../support/security/secured-port.js';
import { createNamespace, putUser } from '../../support/security/users.js';
import { HOT_VIEW } from '../../support/views/traffic-views.js';

it('sends a hot key only to readers of its namespace, also in a forwarded call', async () => {
  const keys = ['default', 'orders'].map((namespace) => ({
    ...HOT_VIEW.keys[0]!,
    namespace,
    key: utf8Encode(`canary-${namespace}`),
  }));
  const port = await openSecuredPort({ admin: { hot: async () => ({ ...HOT_VIEW, keys }) } });
  onTestFinished(() => port.close());
  port.apply(createNamespace('orders'));
  port.apply(
    putUser('admin', { grants: [{ role: 'admin' }] }),
    putUser('operator', { grants: [{ role: 'operator' }] }),
    putUser('clerk', { grants: [{ role: 'reader', namespaces: [port.metadata.current().epoch] }] }),
    { kind: 'set-stage', stage: 'required' },
  );
  const { path, responseDeserialize } = AdminService.hot;
  const asIs = (bytes: Buffer): Buffer => bytes;
  const request = Buffer.alloc(0);
  const readable = {
    admin: ['canary-default', 'canary-orders'],
    clerk: ['canary-orders'],
    operator: [],
  };
  for (const [user, expected] of Object.entries(readable)) {
    const client = port.dial(await port.authority.user(user));
    const direct = await new Promise<Buffer>((resolve, reject) => {
      client.makeUnaryRequest(path, asIs, asIs, request, (error, bytes) =>
        bytes === undefined ? reject(error ?? new Error('no response')) : resolve(bytes),
      );
    });
    const call = { method: 'Hot', request, order: false, by: { user, address: 'a client' } };
    const forwarded = Buffer.from(await port.server.handleAdmin(call, 5000));
    for (const bytes of [direct, forwarded]) {
      expect(bytes.toString('latin1').match(/canary-[a-z]+/g) ?? []).toEqual(expected);
      expect(responseDeserialize(bytes).keys).toHaveLength(2);
    }
  }
});
