import { X509Certificate } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { openSecuredPort, rawCall, type SecuredPort } from '../../support/security/secured-port.js';

describe("a connection's authority", () => {
  let port: SecuredPort;

  beforeEach(async () => {
    port = await openSecuredPort();
  });

  afterEach(() => port.close());

  it("is the node's copy, even if the client sends one with another fingerprint", async () => {
    const { raw, fingerprint256 } = new X509Certificate(port.authority.ca);
    const copy = new X509Certificate(raw.map((byte, at) => (at < raw.length - 1 ? byte : ~byte)));
    const { cert, key } = await port.authority.user('admin');

    const client = port.dial({ cert: cert + copy.toString(), key });

    expect(await rawCall(client, { path: KvService.get.path })).toBe('OK');
    expect(port.server.connections()[0]?.certificate?.authority).toBe(fingerprint256);
  });
});
