import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { describe, expect, it } from 'vitest';
import { devDir } from '../../../src/host/dev-state.js';
import { CLI_VARIABLES, trimVariables, variableNotes } from '../../../src/cli/variables.js';
import { isSwitchedOn, readVariable } from '../../../src/stdx/variables.js';

describe('an environment variable', () => {
  it('is trimmed, and counts as unset if blank', () => {
    const env = { A: ' 5s\r\n', B: ' \r', C: '' };
    expect(['A', 'B', 'C', 'D'].map((name) => readVariable(env, name))).toEqual([
      '5s',
      undefined,
      undefined,
      undefined,
    ]);
  });

  it.each([
    ['1', true],
    ['yes\r', true],
    ['0', false],
    ['False', false],
    ['off', false],
    ['', false],
  ])('set to %j is the boolean %s', (text, isOn) => {
    expect(isSwitchedOn({ KV_DEBUG: text }, 'KV_DEBUG')).toBe(isOn);
  });
});

describe('CLI environment variables', () => {
  it('are trimmed before flag parsing, unlike other variables', () => {
    const env = { KV_TIMEOUT: '5s\r', KV_NODE_CONFIG: ' a.toml', KV_ENDPOINTS: ' ', OTHER: ' x ' };
    trimVariables(env);
    expect(env).toEqual({
      KV_TIMEOUT: '5s',
      KV_NODE_CONFIG: 'a.toml',
      KV_ENDPOINTS: '',
      OTHER: ' x ',
    });
  });

  it('include every variable that a flag refers to', () => {
    const manifest = readFileSync(new URL('../../../oclif.manifest.json', import.meta.url), 'utf8');
    const named = [...manifest.matchAll(/"env": "(\w+)"/g)].map(([, name = '']) => name);
    const known = [...CLI_VARIABLES, 'KV_NODE_CONFIG', 'KV_ROUTER_CONFIG'];
    expect(new Set(named).size).toBeGreaterThan(4);
    expect(named.filter((name) => !known.includes(name))).toEqual([]);
  });

  it('cause a note if KV_ENDPOINTS is empty and no endpoint is given', () => {
    const note = 'KV_ENDPOINTS is set but empty: using the default endpoint 127.0.0.1:7400';
    expect(variableNotes({ KV_ENDPOINTS: '' }, undefined)).toEqual([note]);
    expect(variableNotes({ KV_ENDPOINTS: '\r' }, undefined)).toEqual([note]);
    expect(variableNotes({ KV_ENDPOINTS: '' }, 'n1:7400')).toEqual([]);
    expect(variableNotes({}, undefined)).toEqual([]);
  });

  it('cause a note if misspelt, unless Kubernetes or another program set them', () => {
    expect(variableNotes({ KV_ENDPOINT: 'n1:7400', KV_NAMESPCE: 'a' }, undefined)).toEqual([
      'KV_ENDPOINT is not a kv variable: did you mean KV_ENDPOINTS?',
      'KV_NAMESPCE is not a kv variable: did you mean KV_NAMESPACE?',
    ]);
    const others = {
      ...{ KV_SERVICE_HOST: '10.0.0.1', KV_SERVICE_PORT: '7400', KV_PORT: 'tcp://10.0.0.1:7400' },
      ...{ KV_PORT_7400_TCP_ADDR: '10.0.0.1', KV_ENDPOINTS_SERVICE_HOST: '10.0.0.2' },
      ...{ KV_ENDPOINTS_PORT: 'tcp://10.0.0.2:7400', KV_REST_API_URL: 'https://example.org' },
      ...{ KV_URL: 'redis://example.org', KV_NODE_NAME: 'n1', KV_TIMEOUT: '5s', KV_TIMEOUTS: '3' },
    };
    expect(variableNotes(others, undefined)).toEqual([]);
  });
});

describe('the directory of the local cluster', () => {
  it('is under the home directory by default, or if XDG_STATE_HOME starts with ~', () => {
    expect(devDir(undefined, {})).toBe(`${homedir()}/.local/state/kv/dev`);
    expect(devDir(undefined, { XDG_STATE_HOME: ' ' })).toBe(`${homedir()}/.local/state/kv/dev`);
    expect(devDir(undefined, { XDG_STATE_HOME: '~/state' })).toBe(`${homedir()}/state/kv/dev`);
  });
});
