import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { settingsOf } from '../../../../src/cli/node/node-flags.js';
import { startAgain } from '../../../../src/cli/node/start-again.js';

const dataDir = './kv-data/n2';

function again(
  flags: Readonly<Record<string, unknown>>,
  env: Readonly<Record<string, string>> = {},
): string {
  return startAgain(settingsOf(flags, env), { dataDir, file: undefined });
}

describe('the suggested restart command', () => {
  it('repeats the original flags, so the node keeps its name and ports', () => {
    const flags = { name: 'n2', listen: '10.0.0.2:7500', 'data-dir': '/var/kv/n2' };

    expect(again(flags)).toBe(
      'kv node start --name n2 --data-dir /var/kv/n2 --listen 10.0.0.2:7500',
    );
  });

  it('gives a switch no value', () => {
    expect(again({ 'redis-unordered': true })).toMatch(/ --redis-unordered$/);
    expect(again({}, { KV_NODE_REDIS_UNORDERED: 'no' })).not.toContain('unordered');
  });

  it('quotes arguments for the shell', () => {
    expect(again({ 'data-dir': "/it's/my data" })).toBe(
      `kv node start --data-dir '/it'\\''s/my data'`,
    );
  });

  it('includes the default directory if none was given', () => {
    expect(again({ name: 'n2' })).toBe('kv node start --data-dir ./kv-data/n2 --name n2');
  });

  it('turns environment variables into flags, because another shell may lack them', () => {
    expect(again({ name: 'n2' }, { KV_NODE_NAME: 'other', KV_NODE_HTTP_LISTEN: 'n2:9001' })).toBe(
      'kv node start --data-dir ./kv-data/n2 --name n2 --http-listen n2:9001',
    );
  });

  it('omits flags that apply only to the first start', () => {
    expect(again({ init: true, 'cluster-name': 'shop', join: 'a:1', rack: 'r2' })).toBe(
      'kv node start --data-dir ./kv-data/n2 --rack r2',
    );
  });

  it('names the settings file instead of repeating its contents', () => {
    const dir = mkdtempSync(join(tmpdir(), 'kv-again-'));
    const file = join(dir, 'n2.toml');
    try {
      writeFileSync(file, 'name = "n2"\nlisten = "127.0.0.1:7500"\ndata-dir = "/var/kv/n2"\n');
      const settings = settingsOf({ config: file, listen: '127.0.0.1:7600' }, {});

      expect(startAgain(settings, { dataDir: '/var/kv/n2', file })).toBe(
        `kv node start --config ${file} --listen 127.0.0.1:7600`,
      );
    } finally {
      rmSync(dir, { recursive: true });
    }
  });
});
