import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { describeSettings } from '../../../../src/node/io/config/describe-settings.js';
import { nodeConfig } from '../../../../src/node/io/config/node-config.js';
import { routerConfig } from '../../../../src/router/io/router-settings.js';
import { gatherSettings } from '../../../../src/server/settings/gather-settings.js';
import { guardedPorts } from '../../../../src/server/settings/server-config.js';
import { temporaryDir } from '../../../support/temporary-dir.js';

type Texts = Readonly<Record<string, string>>;

const OPEN = { listen: '10.0.0.1:7400' };

function guardedBy(flags: Texts, env: Texts = {}, toml = ''): readonly string[] {
  const file = join(temporaryDir(), 'node.toml');
  writeFileSync(file, toml);
  return guardedPorts(
    nodeConfig(gatherSettings({ flags: { advertise: 'n1', ...flags }, env, file })),
  );
}

describe('the guarded listeners', () => {
  it.each(['127.0.0.1', '127.8.9.1', 'localhost', 'LocalHost', '[::1]', '[0:0:0:0:0:0:0:1]'])(
    'exclude %s',
    (host) => expect(guardedBy({ listen: `${host}:7400` })).toEqual([]),
  );

  it.each([
    '0.0.0.0',
    '0',
    '[::]',
    '10.0.0.1',
    '[fd00::1]',
    'n1',
    '127.0.0.1.example.org',
    'a@localhost',
  ])('include the client, peer and Redis ports at %s, but not the HTTP port', (host) => {
    const flags = ['listen', 'peer-listen', 'redis-listen', 'http-listen'];
    const each = flags.map((flag) => guardedBy({ [flag]: `${host}:7000` })[0]);
    expect(each).toEqual([`${host}:7000`, `${host}:7000`, `${host}:7000`, undefined]);
  });

  it('are none with the flag, either variable or the key, of which KV_INSECURE counts last', () => {
    expect(guardedBy({ ...OPEN, insecure: 'true' })).toEqual([]);
    expect(guardedBy(OPEN, { KV_INSECURE: '1' })).toEqual([]);
    expect(guardedBy(OPEN, { KV_NODE_INSECURE: 'true' })).toEqual([]);
    expect(guardedBy(OPEN, {}, 'insecure = true')).toEqual([]);
    expect(guardedBy(OPEN, { KV_INSECURE: 'true' }, 'insecure = false')).toHaveLength(2);
    expect(guardedBy(OPEN, { KV_INSECURE: '' })).toHaveLength(2);
    expect(() => guardedBy(OPEN, { KV_INSECURE: 'maybe' })).toThrow('KV_INSECURE: "maybe"');
  });

  it("fail the check of a node's settings unless it has a certificate", async () => {
    const check = (more: Texts) => {
      const flags = { ...OPEN, 'data-dir': temporaryDir(), ...more };
      return describeSettings(gatherSettings({ flags, env: {}, file: undefined }));
    };
    await expect(check({})).rejects.toMatchObject({ code: 'KV_CONFIG_INVALID' });
    await expect(check({ 'tls-dir': '/etc/kv/tls' })).resolves.toBeDefined();
  });

  it.each(['listen', 'redis-listen'])("need a certificate at a router's --%s", (flag) => {
    const flags = { join: 'n1:7400', [flag]: '0.0.0.0:7000' };
    const config = (env: Texts) => routerConfig({ flags, env, file: undefined });
    expect(() => config({})).toThrow(/0\.0\.0\.0:7000.*--tls-dir.*--insecure/);
    expect(guardedPorts(config({ KV_ROUTER_TLS_DIR: '/etc/kv/tls' }))).toHaveLength(1);
    expect(guardedPorts(config({ KV_INSECURE: 'true' }))).toEqual([]);
  });
});
