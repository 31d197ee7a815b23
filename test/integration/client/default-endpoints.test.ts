import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import {
  defaultEndpoints,
  refuseTwoDefaults,
  startsBesideNode,
} from '../../../src/host/default-endpoints.js';
import { formatAddress } from '../../../src/stdx/address.js';

const LOCAL = { host: '127.0.0.1', port: 7401 };
const REFUSAL = { code: 'KV_USAGE' };

/** A state directory, and a listener on a free port that stands for the usual address. */
async function machine() {
  const home = mkdtempSync(join(tmpdir(), 'kv-default-'));
  const dir = join(home, 'kv/dev');
  mkdirSync(dir, { recursive: true });
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.close();
    rmSync(home, { recursive: true });
  });
  const usual = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const env = { XDG_STATE_HOME: home };
  const record = (isBesideNode: boolean): void => {
    const nodes = [{ name: 'n1', pid: process.pid, listen: formatAddress(LOCAL) }];
    const state = { version: 1, pid: process.pid, nodes, isBesideNode };
    writeFileSync(join(dir, 'state.json'), JSON.stringify(state));
  };
  return {
    record,
    startLocal: async () => record(await startsBesideNode(dir, usual)),
    stopNode: () => once(server.close(), 'close'),
    /** `clusterId` is what the node at the usual address says. */
    choose: async (clusterId?: string) => {
      const local = { address: formatAddress(LOCAL), cluster: 'dev', clusterId: 'local' };
      const other = clusterId && { address: formatAddress(usual), cluster: 'kv', clusterId };
      await refuseTwoDefaults(env, async () => (other ? [other, local] : [local]), usual);
      return defaultEndpoints(env).map(({ port }) => port);
    },
  };
}

it('a node that ran before the local cluster stays the default while it restarts', async () => {
  const { startLocal, stopNode, choose } = await machine();
  await startLocal();
  expect(await choose('real')).toEqual([7400]);
  await stopNode();
  expect(await choose()).toEqual([7400]);
});

it('a local cluster that runs alone is the default', async () => {
  const { startLocal, stopNode, choose } = await machine();
  await stopNode();
  await startLocal();
  expect(await choose()).toEqual([LOCAL.port]);
});

it.each(['real', undefined])(
  'a later node of the cluster %s leaves no default until the local cluster restarts',
  async (clusterId) => {
    const { record, startLocal, stopNode, choose } = await machine();
    record(false);
    await expect(choose(clusterId)).rejects.toMatchObject(REFUSAL);
    await stopNode();
    await expect(choose()).rejects.toMatchObject(REFUSAL);
    await startLocal();
    expect(await choose()).toEqual([LOCAL.port]);
  },
);

it('a later node that joins the local cluster leaves that the default', async () => {
  const { record, choose } = await machine();
  record(false);
  await expect(choose()).rejects.toMatchObject(REFUSAL);
  expect(await choose('local')).toEqual([LOCAL.port]);
});
