import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import type { DataReply } from '../../../src/core/messages.js';
import { PeerService } from '../../../src/generated/kv/peer/v1/peer.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { nextTurn } from '../../../src/host/turn.js';
import { cutIntoChunks } from '../../../src/rpc/wire/chunk.js';
import { SESSION_CHUNK_FIELD, writeClientOp } from '../../../src/rpc/wire/client-frame.js';
import { encodeHello } from '../../../src/rpc/wire/peer-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import {
  firstHello,
  openClientPort,
  openPeer,
  READ,
  type ClientPort,
  type OpenPeer,
} from '../../support/rpc/grpc-fixtures.js';
import { RawStream, sendRaw } from '../../support/rpc/raw-peer.js';

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

/** Returns a frame that is shorter than its declared length. */
function truncatedOp(): Uint8Array {
  const writer = new ProtoWriter(64);
  const request = { kind: 'get', namespace: 'default', level: 'quorum', trace: false } as const;
  writeClientOp(writer, { id: 1, remainingMs: 9, request: { ...request, key: Uint8Array.of(1) } });
  return writer.finish().subarray(0, -3);
}

/** Returns a frame that repeats a tiny field 20,000 times. */
function crowded(field: readonly number[]): Buffer {
  return Buffer.alloc(field.length * 20_000, Buffer.from(field));
}

/** Get operations with no other fields. */
const CROWDED_OPS = crowded([10, 2, 16, 1]);

describe('a node that receives malformed frames', () => {
  let peer: OpenPeer;
  let client: ClientPort;
  const raw: RawStream[] = [];

  beforeEach(async () => {
    peer = await openPeer('b');
    client = await openClientPort();
  });

  afterEach(async () => {
    for (const stream of raw.splice(0)) stream.close();
    await peer.transport.close();
    client.close();
  });

  const open = (port: number, path: string): RawStream => {
    const stream = new RawStream(port, path);
    raw.push(stream);
    return stream;
  };
  const badFrames = (of: OpenPeer | ClientPort): number =>
    of.metrics.value('kv_transport_bad_frames_total', { listener: of.listener });
  const counted = async (of: OpenPeer | ClientPort, times: number): Promise<void> => {
    while (badFrames(of) < times) await nextTurn();
    expect(badFrames(of)).toBe(times);
  };

  /** Checks that the node still serves another peer and another client. */
  async function lives(): Promise<void> {
    const other = await openPeer('a');
    const link = other.transport.link(peer.address);
    const reply = await new Promise<DataReply>((resolve) => {
      link.data(READ, 5_000, resolve);
    });
    expect(reply.kind).toBe('value');
    await other.transport.close();
    expect(await client.get('k')).toMatchObject({ kind: 'read', found: true });
  }

  it.each([
    ['another protocol', 'GET / HTTP/1.1\r\nHost: x\r\n\r\n'],
    ['noise', Buffer.alloc(500, 0xfe)],
    ['noise after the preface', Buffer.concat([Buffer.from(PREFACE), Buffer.alloc(200, 0xff)])],
  ])('closes the connection on %s, counts it and keeps serving', async (_, bytes) => {
    await sendRaw(peer.address.port, bytes);
    await counted(peer, 1);
    await sendRaw(client.port, bytes);
    await counted(client, 1);
    await lives();
  });

  it.each([
    ['noise', Buffer.alloc(64, 0xff)],
    ['a truncated frame', truncatedOp()],
    ['an oversized frame', Buffer.alloc(1024 * 1024)],
    ['a frame with too many operations', CROWDED_OPS],
    [
      'a chunked frame with too many operations',
      cutIntoChunks(CROWDED_OPS, 1, {
        chunkField: SESSION_CHUNK_FIELD,
        messageBytes: LIMITS.streamMessageBytes,
      })[0]!,
    ],
  ])('closes the session on %s, counts it and keeps serving', async (_, bytes) => {
    const stream = open(client.port, KvService.session.path);
    stream.send(bytes);
    expect((await stream.ended).code).not.toBe(0);
    await counted(client, 1);
    expect(client.requests).toEqual([]);
    await lives();
  });

  it.each([PeerService.data.path, PeerService.control.path])(
    'closes %s if the hello is missing, malformed or followed by noise',
    async (path) => {
      const noise = Buffer.alloc(8, 0xff);
      // Unknown fields are skipped, but only up to a limit.
      const frames = [[Buffer.alloc(0)], [noise], [hello(), noise], [hello(), crowded([122, 0])]];
      for (const [index, sent] of frames.entries()) {
        const stream = open(peer.address.port, path);
        for (const bytes of sent) stream.send(bytes);
        expect((await stream.ended).code).not.toBe(0);
        await counted(peer, index + 1);
      }
      expect(peer.node.seen).toBe(0);
      await lives();
    },
  );

  it('rejects and counts a message over the gRPC size limit', async () => {
    const data = open(peer.address.port, PeerService.data.path);
    data.send(hello());
    data.send(Buffer.alloc(LIMITS.grpcReceiveBytes + 1));
    expect((await data.ended).code).not.toBe(0);
    await counted(peer, 1);
    const session = open(client.port, KvService.session.path);
    session.send(Buffer.alloc(LIMITS.grpcReceiveBytes + 1));
    expect((await session.ended).code).not.toBe(0);
    await counted(client, 1);
    await lives();
  });

  it('does not count a client that merely disconnects', async () => {
    const stream = open(client.port, KvService.session.path);
    await new Promise((resolve) => stream.call.on('metadata', resolve));
    stream.close();
    await stream.ended;
    const halfClosed = open(client.port, KvService.session.path);
    halfClosed.call.end();
    expect((await halfClosed.ended).code).toBe(0);
    while (client.server.streams() > 0) await nextTurn();
    expect(badFrames(client)).toBe(0);
  });

  it('disconnects from a peer that replies with garbage, and counts it', async () => {
    const caller = await openPeer('a');
    const impostor = await openClientPort({ peerNoise: Buffer.alloc(8, 0xff) });
    const link = caller.transport.link({ host: '127.0.0.1', port: impostor.port });
    const reply = await new Promise<DataReply>((resolve) => {
      link.data(READ, 5_000, resolve);
    });
    expect(reply).toMatchObject({ kind: 'failed', code: 'KV_UNREACHABLE' });
    expect(link.state()).toBe('broken');
    expect(badFrames(caller)).toBe(1);
    await caller.transport.close();
    impostor.close();
  });
});

function hello(): Buffer {
  return encodeHello(firstHello('ff'));
}
