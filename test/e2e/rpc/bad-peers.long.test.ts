import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { WIRE_VERSION } from '../../../src/core/messages.js';
import { PeerService } from '../../../src/generated/kv/peer/v1/peer.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { encodeHello } from '../../../src/rpc/wire/peer-frame.js';
import { endpointOf, startNode, type RealNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { firstHello } from '../../support/rpc/grpc-fixtures.js';
import { RawStream, sendRaw } from '../../support/rpc/raw-peer.js';

let stage: Stage;
let node: RealNode;

beforeAll(async () => {
  stage = new Stage();
  node = await startNode(stage, 'n1', ['--init']);
});

afterAll(async () => {
  await stage.clear();
});

/** Returns how many connections the node has closed because of malformed input. */
async function badFrames(listener: 'peer' | 'client'): Promise<number> {
  const body = await (await fetch(`http://${node.ready.http}/metrics`)).text();
  const line = new RegExp(`^kv_transport_bad_frames_total\\{listener="${listener}"\\} (\\d+)`, 'm');
  return Number(line.exec(body)?.[1]);
}

/**
 * Sends frames and waits for the node to close the stream. Returns the gRPC status and the bytes
 * received.
 */
async function endedAfter(
  address: string,
  path: string,
  frames: readonly Uint8Array[],
): Promise<{ readonly code: number; readonly received: string }> {
  const stream = new RawStream(endpointOf(address).port, path);
  for (const frame of frames) stream.send(frame);
  const { code } = await stream.ended;
  stream.close();
  return { code, received: Buffer.concat(stream.received).toString('latin1') };
}

// A node refuses a peer with another protocol version, before it looks at further frames.
const HELLO = { ...firstHello('ff'), wireMin: WIRE_VERSION.min, wireMax: WIRE_VERSION.max };
const GARBAGE = Buffer.alloc(64, 0xff);
const OVERSIZED = Buffer.alloc(LIMITS.grpcReceiveBytes + 1);

describe('a node process that receives malformed frames', () => {
  const hello = (): Buffer => encodeHello({ ...HELLO, clusterId: node.ready.clusterId });

  it.each(['peer', 'client'] as const)(
    'closes and counts a %s connection that uses another protocol',
    async (listener) => {
      const before = await badFrames(listener);
      const { port } = endpointOf(listener === 'peer' ? node.ready.peer : node.ready.listen);
      await sendRaw(port, 'GET / HTTP/1.1\r\nHost: x\r\n\r\n');
      await sendRaw(port, GARBAGE);
      expect(await badFrames(listener)).toBe(before + 2);
    },
  );

  it('closes and counts peer streams with garbage, truncated or oversized frames', async () => {
    const { path } = PeerService.data;
    const before = await badFrames('peer');
    for (const frames of [
      [GARBAGE],
      [hello().subarray(0, -3)],
      [hello(), GARBAGE],
      [hello(), OVERSIZED],
    ])
      expect((await endedAfter(node.ready.peer, path, frames)).code).not.toBe(0);
    expect(await badFrames('peer')).toBe(before + 4);
  });

  it('closes and counts bad client sessions, and keeps serving other clients', async () => {
    const { path } = KvService.session;
    const before = await badFrames('client');
    for (const frames of [[GARBAGE], [OVERSIZED]])
      expect((await endedAfter(node.ready.listen, path, frames)).code).not.toBe(0);
    expect(await badFrames('client')).toBe(before + 2);
    const put = await stage.command(['put', 'k', 'v', '-e', node.ready.listen]);
    expect(put.code).toBe(0);
    const got = await stage.command(['get', 'k', '-e', node.ready.listen]);
    expect(got).toMatchObject({ code: 0, stdout: 'v' });
  });

  it('refuses a peer of another cluster, and says why', async () => {
    const foreign = { ...HELLO, clusterId: '00000000000000aa', nodeId: '00000000000000fe' };
    const { code, received } = await endedAfter(node.ready.peer, PeerService.data.path, [
      encodeHello(foreign),
    ]);
    // The rejection is a message on the stream, which then closes normally.
    expect(code).toBe(0);
    expect(received).toContain('KV_CLUSTER_MISMATCH');
  });
});
