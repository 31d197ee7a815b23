import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import { AdminService, type DrainResponse } from '../../../src/generated/kv/v1/admin.js';
import { nextTurn } from '../../../src/host/turn.js';
import { Connection } from '../../../src/rpc/connection.js';
import { openClientPort, realEnv, type ClientPort } from '../../support/rpc/grpc-fixtures.js';

const DRAINED: DrainResponse = { node: 'n1', drained: true, queuedBytes: 0 };

describe('an admin command in progress', () => {
  let port: ClientPort;
  let connection: Connection;
  /** Callbacks that fire the dial timeout of each call. */
  let dials: (() => void)[];
  let responses: ((response: DrainResponse) => void)[];

  beforeEach(async () => {
    dials = [];
    responses = [];
    port = await openClientPort({
      admin: {
        drain: () => new Promise((resolve) => responses.push(resolve)),
        status: () => Promise.reject(new KvError('KV_NOT_READY', 'the node is starting')),
      },
    });
    const { clock } = realEnv();
    connection = new Connection(port.connection.endpoint, {
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs, run) => {
        if (delayMs !== LIMITS.dialMs) return clock.after(delayMs, run);
        dials.push(run);
        return { cancel: () => undefined };
      },
    });
  });

  afterEach(() => {
    connection.discard();
    port.close();
  });

  async function mutate(timeoutMs: number): Promise<{ readonly response: Promise<DrainResponse> }> {
    const response = connection.mutate(AdminService.drain, { drained: true }, timeoutMs);
    while (responses.length === 0) await nextTurn();
    return { response };
  }

  it('keeps its connection when the node rejects another call', async () => {
    const { response } = await mutate(60_000);
    const refused = connection.unary(AdminService.status, {}, 5_000);
    await expect(refused).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    const again = connection.unary(AdminService.status, {}, 5_000);
    await expect(again).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    expect(
      port.metrics.value('kv_transport_connections', {
        listener: 'client',
        tls: 'false',
        auth: 'none',
      }),
    ).toBe(1);
    dials[0]!();
    responses[0]!(DRAINED);
    expect(await response).toEqual(DRAINED);
  });

  it('gets its response even after its connection is discarded', async () => {
    const { response } = await mutate(60_000);
    connection.discard();
    dials[0]!();
    responses[0]!(DRAINED);
    expect(await response).toEqual(DRAINED);
  });

  it('has an unknown outcome if it times out after its connection is discarded', async () => {
    // Connect first, so that the node receives the command in time.
    await connection.unary(AdminService.status, {}, 5_000).catch(() => undefined);
    const { response } = await mutate(1_000);
    connection.discard();
    await expect(response).rejects.toMatchObject({ code: 'KV_ANSWER_LOST', outcome: 'unknown' });
  });
});
