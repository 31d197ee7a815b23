import { describe, expect, it, vi } from 'vitest';
import { Dispatcher } from '../../../../src/client/operations/dispatcher.js';
import type { LoginCalls } from '../../../../src/core/security/login-calls.js';
import { ACTION_BITS, ROUTED_BITS, type Rights } from '../../../../src/core/security/rights.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { ClientRights } from '../../../../src/router/io/client-rights.js';
import { ROUTER_LIMITS } from '../../../../src/router/router-limits.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { acknowledged, ScriptedNodes } from '../../client/scripted-nodes.js';

const WRITER: Rights = { everywhere: ROUTED_BITS, byNamespace: new Map(), refusal: undefined };
const READER: Rights = { ...WRITER, everywhere: ROUTED_BITS & ~ACTION_BITS.write };

/** Logs a reader in at epoch 5. A test changes `node` to change what the node reports. */
async function loggedIn() {
  const { scheduler, transport, process: clock } = new ScriptedNodes(acknowledged);
  const node = { epoch: 5, rights: READER };
  const logins: LoginCalls = {
    check: async ({ proof }) => ({ proof, ...node }),
    recheck: async ({ proofs }) => ({
      epoch: node.epoch,
      stage: 'off',
      auditsData: false,
      rights: proofs.map(() => node.rights),
    }),
  };
  const dispatcher = new Dispatcher({
    clock,
    random: new SeededRandom(1),
    endpoints: [{ host: 'n1', port: 1 }],
    transport: { connect: (endpoint) => ({ ...transport.connect(endpoint), logins }) },
  });
  const tasks = new TaskGroup(clock);
  const clients = new ClientRights({
    tasks,
    clock,
    dispatcher,
    workerId: 'w1',
    anonymousClients: () => [],
    ended: () => undefined,
  });
  clients.start();
  const logIn = () => clients.check({ address: 'app:1', proof: 'ann', user: '', password: '' }, '');
  await scheduler.advance(1);
  return { scheduler, node, clients, dispatcher, logIn, login: await logIn() };
}

describe("the rights of a router's client", () => {
  it('do not regain a revoked role from a node that is behind', async () => {
    const { node, logIn, login } = await loggedIn();
    Object.assign(node, { epoch: 4, rights: WRITER });
    expect([(await logIn()).rights, login.rights]).toEqual([READER, READER]);
  });

  it('empty the cache when they are of a new epoch, which may have replaced a namespace', async () => {
    const { node, dispatcher, logIn } = await loggedIn();
    const clear = vi.spyOn(dispatcher.cache, 'clear');
    await logIn();
    expect(clear).not.toHaveBeenCalled();
    node.epoch = 6;
    await logIn();
    expect(clear).toHaveBeenCalledOnce();
  });

  it('are not confirmed by a node that is behind', async () => {
    const { scheduler, node, clients, login } = await loggedIn();
    node.epoch = 4;
    expect(clients.isCurrent(login)).toBe(true);
    await scheduler.advance(ROUTER_LIMITS.silenceMs);
    expect(clients.isCurrent(login)).toBe(false);
  });

  it('are not reused at a new epoch until a node has checked them again', async () => {
    const { scheduler, node, clients, login } = await loggedIn();
    Object.assign(node, { epoch: 6, rights: WRITER });
    clients.observeEpoch(6);
    expect(clients.find(login.proof)).toBeUndefined();
    await scheduler.advance(ROUTER_LIMITS.heartbeatMs);
    expect(clients.find(login.proof)).toMatchObject(node);
  });
});
