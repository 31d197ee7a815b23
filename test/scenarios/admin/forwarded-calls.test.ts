import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { AdminCall } from '../../../src/core/messages.js';
import type { ForwardResult } from '../../../src/node/reports/admin-forwarder.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

const CALL: AdminCall = { method: 'Storage', request: new Uint8Array(0), order: false };

let cluster: ChangingCluster;

beforeEach(async () => {
  cluster = await ChangingCluster.of(3);
});

/** Adds a node that responds to admin calls with its name. */
async function join(name: string): Promise<void> {
  cluster.startOptions = { handleAdmin: async ({ method }) => utf8Encode(`${method} of ${name}`) };
  await cluster.join(name);
}

function forward(to: string): Promise<ForwardResult> {
  return cluster.at('n1').node.forwarder.forward(to, CALL, 5_000);
}

describe('an admin call for another node', () => {
  it('reaches that node by name or id', async () => {
    await join('n4');
    const { members } = cluster.view('n1').metadata;
    const { nodeId = '' } = members.find(({ name }) => name === 'n4') ?? {};
    for (const node of ['n4', nodeId]) {
      const response = await cluster.run(forward(node));
      expect(response.kind === 'response' && utf8Decode(response.response)).toBe('Storage of n4');
    }
  });

  it('lists the existing nodes if the name is unknown', async () => {
    expect(await cluster.failure(forward('n9'))).toMatchObject({
      code: 'KV_USAGE',
      message: 'node n9 does not exist: the cluster has n1, n2, n3',
    });
  });

  it('reports that the node is down', async () => {
    await cluster.lose('n3');
    const response = await cluster.run(forward('n3'));
    expect(response).toMatchObject({ kind: 'failed', error: { code: 'KV_UNREACHABLE' } });
    expect(response.kind === 'failed' && response.error.message).toMatch(/^n3 is down \(/);
  });

  it('is rejected at the concurrency limit', async () => {
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    cluster.startOptions = {
      handleAdmin: async () => {
        await ended;
        throw new KvError('KV_NOT_READY', 'draining');
      },
    };
    await cluster.join('n4');
    const running = Array.from({ length: LIMITS.adminForwards }, () => forward('n4'));
    expect((await cluster.failure(forward('n4'))).code).toBe('KV_OVERLOADED');
    end();
    const responses = await cluster.run(Promise.all(running));
    expect(responses).toHaveLength(LIMITS.adminForwards);
    for (const response of responses)
      expect(response).toMatchObject({ kind: 'failed', error: { message: 'draining' } });
  });
});
