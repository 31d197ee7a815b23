import { describe, expect, it } from 'vitest';
import { queryEach, queryNodes } from '../../../src/cli/each-node.js';
import { unreachableError } from '../../../src/cli/errors/unreachable-error.js';
import { ERRORS, KvError } from '../../../src/core/errors.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimCluster } from '../../../src/sim/sim-cluster.js';
import { healthyStatus } from '../../support/views/example-views.js';

describe('a named node that does not respond', () => {
  it('is not reported as a wrong address', async () => {
    const scheduler = new Scheduler(eachTurn);
    const cluster = new SimCluster(scheduler, 3);
    await cluster.boot(3);
    const endpoints = [{ host: 'n1', port: 7400 }];
    const { client } = cluster.client('c1', { endpoints, routing: 'any' });
    const query = async (): Promise<never> => {
      throw new KvError('KV_UNREACHABLE', '10.0.0.2:7400: connection refused');
    };
    const pending = queryNodes(client, 'n2', query).catch((error: unknown) => error);
    const error = await scheduler.settle(pending, 60_000);
    expect(error).toMatchObject({
      code: 'KV_UNREACHABLE',
      message: 'n2 did not respond (10.0.0.2:7400: connection refused)',
      hints: ['kv status'],
    });
    if (!(error instanceof KvError)) throw new Error('expected a KvError');
    // The error gives no advice about endpoints, whether or not the user specified them.
    for (const named of [true, false])
      expect(unreachableError(error, named)).toMatchObject({
        message: error.message,
        hints: ['kv status'],
      });
  });
});

describe('an unknown node name', () => {
  it('gets the same error from every command', async () => {
    const scheduler = new Scheduler(eachTurn);
    const cluster = new SimCluster(scheduler, 4);
    await cluster.boot(3);
    const { client } = cluster.client('c1', {
      endpoints: [{ host: 'n1', port: 7400 }],
      routing: 'any',
    });
    const refusal = async (pending: Promise<unknown>): Promise<unknown> =>
      await scheduler.settle(
        pending.catch((error: unknown) => error),
        60_000,
      );
    const { admin } = cluster.at('n1').node;
    const refused = {
      code: 'KV_USAGE',
      message: 'node n9 does not exist: the cluster has n1, n2, n3',
    };
    const nobody = async (): Promise<never> => {
      throw new Error('no node should be queried');
    };
    expect(await refusal(queryNodes(client, 'n9', nobody))).toMatchObject(refused);
    expect(await refusal(admin.node('n9'))).toMatchObject(refused);
    expect(await refusal(admin.hints('pause', 'n9'))).toMatchObject(refused);
    const call = { action: 'plan', scope: { node: 'n9' } } as const;
    expect(await refusal(admin.repair(call))).toMatchObject(refused);
  });
});

describe('queryEach', () => {
  it('queries nodes in order and reports those that do not respond', async () => {
    const scheduler = new Scheduler(eachTurn);
    const cluster = new SimCluster(scheduler, 5);
    await cluster.boot(3);
    const { client } = cluster.client('c1', {
      endpoints: [{ host: 'n1', port: 7400 }],
      routing: 'any',
    });
    const { nodes } = await scheduler.settle(client.status(), 60_000);
    const requests: string[] = [];
    const ends = await queryEach(
      { among: nodes.slice(0, 2), name: undefined },
      async ({ name }) => {
        requests.push(name);
        if (name === 'n2') throw new KvError('KV_UNREACHABLE', 'refused');
        return name;
      },
    );
    expect(requests).toEqual(['n1', 'n2']);
    expect(ends).toEqual({
      responses: ['n1'],
      missing: [{ node: 'n2', error: { code: 'KV_UNREACHABLE', message: 'refused' } }],
    });
  });

  it('continues with the next node after a lost response, which is not retryable', async () => {
    const query = async ({ name }: { readonly name: string }): Promise<string> => {
      if (name === 'n1') throw new KvError('KV_ANSWER_LOST', 'lost', { outcome: 'unknown' });
      return name;
    };
    expect(ERRORS.KV_ANSWER_LOST.retryable).toBe(false);
    expect(await queryEach({ among: healthyStatus.nodes, name: undefined }, query)).toEqual({
      responses: ['n2', 'n3'],
      missing: [{ node: 'n1', error: { code: 'KV_ANSWER_LOST', message: 'lost' } }],
    });
  });
});
