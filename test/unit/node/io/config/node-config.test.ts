import { describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../../../src/core/store-limits.js';
import { nodeConfig } from '../../../../../src/node/io/config/node-config.js';
import { gatherSettings } from '../../../../../src/server/settings/gather-settings.js';

const GIB = 1024 ** 3;

function reserveOf(sources: { readonly flag?: string; readonly variable?: string }): number {
  const { flag, variable } = sources;
  const flags = flag === undefined ? {} : { 'disk-reserve': flag };
  const env = { KV_NODE_DISK_RESERVE: variable };
  return nodeConfig(gatherSettings({ flags, env, file: undefined })).diskReserveBytes;
}

describe('the advertised address', () => {
  const advertiseOf = (flags: Readonly<Record<string, string>>): string =>
    nodeConfig(gatherSettings({ flags, env: {}, file: undefined })).advertise;

  it('is the --advertise host, or else the --listen host', () => {
    expect(advertiseOf({ listen: '10.0.0.1:7400' })).toBe('10.0.0.1');
    expect(advertiseOf({ listen: '0.0.0.0:7400', advertise: 'n1.example.org' })).toBe(
      'n1.example.org',
    );
    expect(advertiseOf({ listen: '[::]:7400', advertise: '2001:db8::1' })).toBe('2001:db8::1');
  });

  it.each(['0.0.0.0', '0', '::', '::0', '0:0:0:0:0:0:0:0'])('is never %s', (host) => {
    expect(() => advertiseOf({ advertise: host })).toThrow(/^--advertise: .*wildcard address/);
    const listen = host.includes(':') ? `[${host}]:7400` : `${host}:7400`;
    expect(() => advertiseOf({ listen })).toThrow(/all interfaces: set --advertise HOST/);
  });
});

describe('the disk reserve', () => {
  it('defaults to 512 MiB, and a flag overrides a variable', () => {
    expect(reserveOf({})).toBe(STORE_LIMITS.diskReserveBytes);
    expect(reserveOf({})).toBe(GIB / 2);
    expect(reserveOf({ variable: '2GiB' })).toBe(2 * GIB);
    expect(reserveOf({ variable: '2GiB', flag: '0' })).toBe(0);
  });

  it('is rejected if it is not a size, naming its source', () => {
    expect(() => reserveOf({ variable: '10 MB' })).toThrow(
      'KV_NODE_DISK_RESERVE: "10 MB" is not valid: use a size such as 512MiB, 2GiB or 0',
    );
  });
});

describe('the gossip interval', () => {
  const intervalOf = (text?: string): number =>
    nodeConfig(
      gatherSettings({ flags: {}, env: { KV_NODE_GOSSIP_INTERVAL: text }, file: undefined }),
    ).gossipIntervalMs;

  it('is one second unless it is set', () => {
    expect([undefined, '100ms', '5s'].map(intervalOf)).toEqual([1000, 100, 5000]);
  });

  it.each(['99ms', '6s', '0', '500', 'fast'])('cannot be %s', (text) => {
    expect(() => intervalOf(text)).toThrow('use a duration from 100ms to 5s');
  });
});
