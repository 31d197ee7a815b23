import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { ClientRequest } from '../../../src/core/operations.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { nextTurn } from '../../../src/host/turn.js';
import { connectionError } from '../../../src/rpc/connection-error.js';
import { writeClientOp } from '../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { decodeServerFrame } from '../../../src/rpc/wire/server-frame.js';
import { openClientPort, type ClientPort } from '../../support/rpc/grpc-fixtures.js';
import { RawStream } from '../../support/rpc/raw-peer.js';

const GET: ClientRequest = {
  kind: 'get',
  namespace: 'default',
  key: Uint8Array.of(1),
  level: 'quorum',
  trace: false,
};

/** Enough responses to overflow the network buffers of an unread stream. */
const OPERATIONS = 240;
const VALUE = new Uint8Array(50 * 1024);

describe('draining a node with a slow client', () => {
  let port: ClientPort;
  let stream: RawStream;

  beforeEach(async () => {
    port = await openClientPort({
      execute: (_, done) => {
        done({
          ...{
            kind: 'read',
            found: true,
            value: VALUE,
            version: undefined,
            expiresAtMs: undefined,
          },
          ...{ coordinator: 'n1', tookMs: 1, trace: undefined },
        });
      },
    });
    stream = new RawStream(port.port, KvService.session.path);
    stream.call.pause();
    const writer = new ProtoWriter(1024);
    for (let id = 1; id <= OPERATIONS; id++)
      writeClientOp(writer, { id, request: GET, remainingMs: 60_000 });
    stream.send(writer.finish());
    while (port.requests.length < OPERATIONS) await nextTurn();
  });

  afterEach(() => {
    stream.close();
    port.close();
  });

  const responses = (): number =>
    stream.received.reduce((sum, frame) => sum + decodeServerFrame(frame).results.length, 0);

  it('waits until the client has read all responses', async () => {
    const drained = port.server.drain(60_000);
    stream.call.resume();
    await drained;
    expect(await stream.ended).toMatchObject({ code: 0 });
    expect(responses()).toBe(OPERATIONS);
  });

  it('asks the client to leave, and answers an operation that crosses that frame', async () => {
    stream.call.resume();
    await expect.poll(responses).toBe(OPERATIONS);
    const drained = port.server.drain(60_000);
    const writer = new ProtoWriter(1024);
    writeClientOp(writer, { id: OPERATIONS + 1, request: GET, remainingMs: 60_000 });
    stream.send(writer.finish());
    await drained;
    const status = await stream.ended;
    expect(responses()).toBe(OPERATIONS + 1);
    expect(stream.received.some((frame) => decodeServerFrame(frame).leave === true)).toBe(true);
    expect(connectionError({ host: 'n1', port: 1 }, status).message).not.toContain('OK');
  });

  it('still delivers the responses in transit when it times out', async () => {
    // Wait for the event-loop turn that writes as many responses as the stream accepts.
    await nextTurn();
    await nextTurn();
    await port.server.drain(0);
    stream.call.resume();
    expect(await stream.ended).toMatchObject({ code: 0 });
    expect(responses()).toBeGreaterThan(0);
    expect(responses()).toBeLessThan(OPERATIONS);
  });
});
