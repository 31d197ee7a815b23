import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { chooseEndpoints } from '../../../src/cli/endpoints.js';
import { unreachableError } from '../../../src/cli/errors/unreachable-error.js';
import { KvError } from '../../../src/core/errors.js';

const local = { host: '127.0.0.1', port: 7400 };

describe('the endpoints', () => {
  let home: string;

  beforeAll(async () => {
    home = await mkdtemp(join(tmpdir(), 'kv-endpoints-'));
    await mkdir(join(home, 'kv/dev'), { recursive: true });
  });

  afterAll(async () => {
    await rm(home, { recursive: true });
  });

  const record = async (state: object): Promise<void> =>
    await writeFile(join(home, 'kv/dev/state.json'), JSON.stringify(state));
  const node = (name: string, pid: number | undefined, listen: string) => ({
    ...{ name, pid, state: 'running', listen },
    ...{ peer: '127.0.0.1:8401', http: '127.0.0.1:9401' },
  });

  it('are the given addresses, in order', () => {
    expect(chooseEndpoints('n1:7401, [::1]:7402, n3', {})).toEqual({
      endpoints: [
        { host: 'n1', port: 7401 },
        { host: '::1', port: 7402 },
        { host: 'n3', port: 7400 },
      ],
      named: true,
    });
  });

  it('fall back to the default address', () => {
    const env = { XDG_STATE_HOME: join(home, 'none') };

    expect(chooseEndpoints(undefined, env)).toEqual({ endpoints: [local], named: false });
  });

  it('are only the running nodes of the local cluster', async () => {
    await record({
      ...{ version: 1, dir: home, pid: process.pid, mode: 'background' },
      nodes: [
        node('n1', process.pid, '127.0.0.1:7401'),
        node('n2', undefined, '127.0.0.1:7402'),
        node('n3', process.pid, 'nonsense'),
      ],
    });

    expect(chooseEndpoints(undefined, { XDG_STATE_HOME: home }).endpoints).toEqual([
      { host: '127.0.0.1', port: 7401 },
    ]);
  });

  it.each(['', '{"version":1', '{}', '{"version":1,"pid":1,"nodes":[{}]}'])(
    'ignore the invalid state file %j',
    async (text) => {
      await writeFile(join(home, 'kv/dev/state.json'), text);

      expect(chooseEndpoints(undefined, { XDG_STATE_HOME: home }).endpoints).toEqual([local]);
    },
  );

  it.each(['', ',', 'n1:', ':7401', 'n1:70000', 'n1:0', 'http://n1:7401'])(
    'cannot be %j',
    (text) => {
      expect(() => chooseEndpoints(text, {})).toThrow(
        expect.objectContaining({ code: 'KV_USAGE' }),
      );
    },
  );
});

describe('the error for an unreachable cluster', () => {
  const refused = new KvError('KV_UNREACHABLE', '127.0.0.1:7400: connection refused');

  it('suggests starting a cluster if no endpoint was given', () => {
    expect(unreachableError(refused, false)).toMatchObject({
      code: 'KV_UNREACHABLE',
      message: 'no node responded: 127.0.0.1:7400: connection refused',
      hints: ['kv dev up', 'kv help status'],
    });
  });

  it('suggests nothing if an endpoint was given', () => {
    expect(unreachableError(refused, true).hints).toEqual([]);
  });

  it('keeps a message that reports the outcome for a key', () => {
    const error = new KvError('KV_UNREACHABLE', 'k was not read: n1:7400: no response');

    expect(unreachableError(error, true).message).toBe(error.message);
  });
});
