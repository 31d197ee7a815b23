import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { DataReply, DataRequest } from '../../../src/core/messages.js';
import { DATA_PREFIX } from '../../../src/core/version/data-key.js';
import { RECORD_OVERHEAD } from '../../../src/core/version/record-codec.js';
import type { PeerAddress, PeerLink, Transport } from '../../../src/env/transport.js';
import { assert } from '../../../src/stdx/assert.js';
import { REPAIR_EXAMPLES } from './repair-examples.js';
import { read, STAMP, ScriptedPeer, write } from './scripted-peer.js';

/** The time left until a deadline is rarely an integer. */
const LEFT_MS = 999.5;

/** A network to open transports on, with real or virtual time. */
export interface TransportWorld {
  /** Opens a listening transport at a new address, or at the address of a closed one. */
  open(address?: PeerAddress): Promise<{ transport: Transport; address: PeerAddress }>;
  /** Lets time pass until the condition holds. */
  until(condition: () => boolean): Promise<void>;
  close(): Promise<void>;
}

/** Defines the tests that every peer transport must pass. */
export function transportConformance(name: string, makeWorld: () => Promise<TransportWorld>): void {
  describe(`${name} as a transport`, () => {
    let world: TransportWorld;
    let caller: ScriptedPeer;
    let answerer: ScriptedPeer;
    let link: PeerLink;
    let calling: Transport;
    let responding: Transport;

    beforeEach(async () => {
      world = await makeWorld();
      caller = new ScriptedPeer('a');
      answerer = new ScriptedPeer('b');
      const a = await world.open();
      const b = await world.open();
      a.transport.start(caller, caller.hello);
      b.transport.start(answerer, answerer.hello);
      calling = a.transport;
      responding = b.transport;
      link = a.transport.link(b.address);
    });

    afterEach(async () => {
      await world.close();
    });

    /** Sends a request and waits for the reply. */
    async function send(
      request: DataRequest,
      remainingMs = 2_000,
      over = link,
    ): Promise<DataReply> {
      const replies: DataReply[] = [];
      over.data(request, remainingMs, (reply) => replies.push(reply));
      await world.until(() => replies.length > 0);
      return replies[0]!;
    }

    /** Lets time pass until the promise settles. */
    async function settled<T>(promise: Promise<T>): Promise<PromiseSettledResult<T>> {
      const results: PromiseSettledResult<T>[] = [];
      void Promise.allSettled([promise]).then(([only]) => results.push(only));
      await world.until(() => results.length === 1);
      return results[0]!;
    }

    it('does not dial before the first request', async () => {
      expect(link.state()).toBe('idle');
      expect(link.remote()).toBeUndefined();
      expect(link.queuedBytes()).toBe(0);
    });

    it('exchanges hellos, then delivers a request and its reply', async () => {
      expect(await send(write())).toEqual({ kind: 'written', stamp: STAMP });
      expect(link.state()).toBe('ready');
      expect(link.remote()).toEqual(answerer.hello());
      expect(answerer.seen).toHaveLength(1);
      expect(answerer.seen[0]!.from).toEqual(caller.hello());
      expect(answerer.seen[0]!.request).toEqual(write());
      expect(answerer.seen[0]!.remainingMs).toBeGreaterThan(0);
      expect(answerer.seen[0]!.remainingMs).toBeLessThanOrEqual(2_000);
    });

    it('returns a reply for each target of a forwarded request, without waiting for the others', async () => {
      const replies = new Map<string, DataReply>();
      const noting = (who: string) => (reply: DataReply) => void replies.set(who, reply);
      const targets = ['silent', 'fenced'].map((nodeId) => ({
        nodeId,
        boot: 7,
        done: noting(nodeId),
      }));
      answerer.reply = (_, { forwardTo }) => {
        if (forwardTo === undefined) return { kind: 'written', stamp: STAMP };
        return forwardTo.nodeId === 'fenced' ? { kind: 'fenced', epoch: 9 } : undefined;
      };
      link.forward({ request: write(), remainingMs: 60_000, targets }, noting('own'));
      await world.until(() => replies.size === 2);
      expect(answerer.seen).toMatchObject([
        { request: write(), forwardTo: { nodeId: 'silent', boot: 7 } },
        { request: write(), forwardTo: { nodeId: 'fenced', boot: 7 } },
        { request: write(), forwardTo: undefined },
      ]);
      await responding.close();
      await world.until(() => replies.size === 3);
      expect(Object.fromEntries(replies)).toMatchObject({
        own: { kind: 'written' },
        fenced: { kind: 'fenced', epoch: 9 },
        silent: { kind: 'failed', code: 'KV_UNREACHABLE' },
      });
    });

    it('keeps serving while more than its limit of forwarded requests have no reply', async () => {
      answerer.reply = (_, { forwardTo }) =>
        forwardTo === undefined ? { kind: 'written', stamp: STAMP } : undefined;
      const request = { ...write(), record: new Uint8Array(LIMITS.peerQueueBytes / 4) };
      const targets = ['c', 'd', 'e', 'f'].map((nodeId) => ({
        nodeId,
        boot: 1,
        done: () => undefined,
      }));
      const replies: DataReply[] = [];
      link.forward({ request, remainingMs: 60_000, targets }, (reply) => replies.push(reply));
      await world.until(() => replies.length > 0);
      expect(replies).toMatchObject([{ kind: 'written' }]);
    });

    it('carries only control requests to another node than the expected one', async () => {
      const other = calling.link({ ...link.address, nodeId: 'f'.repeat(16) });
      const unreachable = { code: 'KV_UNREACHABLE' };
      expect(await send(write(), 2_000, other)).toMatchObject({ kind: 'failed', ...unreachable });
      expect(answerer.seen).toEqual([]);
      const pull = await settled(other.meta({ kind: 'pull', after: 0 }, 2_000));
      expect(pull).toMatchObject({ reason: unreachable });
      const probe = await settled(other.control({ kind: 'probe' }, 2_000));
      expect(probe).toMatchObject({ status: 'fulfilled' });
    });

    it('delivers every kind of reply unchanged', async () => {
      const version = { ...STAMP, writerHi: 0xffff_ffff, writerLo: 1 };
      const digest = {
        version,
        checksum: 0xfedc_ba98,
        tombstone: true,
        expiresAtMs: 1_767_225_700_000,
        sizeBytes: 12,
      };
      const replies: DataReply[] = [
        { kind: 'written', stamp: STAMP },
        { kind: 'superseded', version, stamp: STAMP },
        { kind: 'value', record: undefined, stamp: STAMP },
        { kind: 'value', record: new Uint8Array(0), stamp: STAMP },
        { kind: 'value', record: Uint8Array.of(1, 2), stamp: STAMP },
        { kind: 'digest', digest: undefined, stamp: STAMP },
        { kind: 'digest', digest, stamp: STAMP },
        { kind: 'digest', digest: { ...digest, expiresAtMs: undefined }, stamp: STAMP },
        { kind: 'corrupt' },
        { kind: 'fenced', epoch: 9 },
        { kind: 'failed', code: 'KV_STORE_FAILED', message: 'the disk is gone' },
        { kind: 'failed', code: 'timeout', message: 'late' },
      ];
      for (const reply of replies) {
        answerer.reply = () => reply;
        expect(await send(read)).toEqual(reply);
      }
      expect(answerer.seen[0]!.request).toEqual(read);
    });

    it('matches replies to 1,000 requests sent in one event-loop turn', async () => {
      answerer.reply = (request) => ({ kind: 'value', record: request.key, stamp: STAMP });
      const replies = new Map<number, DataReply>();
      for (let i = 0; i < 1000; i++) {
        const key = Uint8Array.of(i >>> 8, i & 0xff);
        link.data({ ...read, key }, 2_000, (reply) => {
          expect(replies.has(i)).toBe(false);
          replies.set(i, reply);
        });
      }
      await world.until(() => replies.size === 1000);
      for (const [i, reply] of replies)
        expect(reply).toMatchObject({ record: Uint8Array.of(i >>> 8, i & 0xff) });
    });

    it('gives a rejected node the reason and fails its requests with that code', async () => {
      answerer.refuse = new KvError('KV_CLUSTER_MISMATCH', 'another cluster');
      expect(await send(write())).toMatchObject({ kind: 'failed', code: 'KV_CLUSTER_MISMATCH' });
      expect(caller.refusals[0]!.address).toEqual(link.address);
      expect(caller.refusals[0]!.error).toMatchObject({
        code: 'KV_CLUSTER_MISMATCH',
        message: 'another cluster',
      });
      expect(link.state()).toBe('broken');
      expect(answerer.seen).toEqual([]);
    });

    it('sends no requests to a peer that this node does not admit', async () => {
      caller.refuse = new KvError('KV_CLONE', 'seen twice');
      expect(await send(write())).toMatchObject({ kind: 'failed', code: 'KV_CLONE' });
      expect(link.remote()).toBeUndefined();
      expect(answerer.seen).toEqual([]);
      expect(caller.refusals).toEqual([]);
    });

    it('times out a request exactly once, at its deadline', async () => {
      answerer.reply = undefined;
      const replies: DataReply[] = [];
      await send({ ...write(), epoch: 1 }, 100).then((reply) => replies.push(reply));
      expect(replies).toMatchObject([{ kind: 'failed', code: 'timeout' }]);
      answerer.reply = () => ({ kind: 'corrupt' });
      expect(await send(read)).toEqual({ kind: 'corrupt' });
      expect(replies).toHaveLength(1);
    });

    it('rejects requests immediately when its queue is full', async () => {
      const codes: unknown[] = [];
      const request = write(1024 * 1024);
      const fit = Math.floor(LIMITS.peerQueueBytes / request.record.length);
      for (let i = 0; i < fit + 2; i++)
        link.data(request, 30_000, (reply) =>
          codes.push(reply.kind === 'failed' ? reply.code : reply.kind),
        );
      expect(codes.length).toBeGreaterThanOrEqual(2);
      expect(new Set(codes)).toEqual(new Set(['KV_OVERLOADED']));
      expect(link.queuedBytes()).toBeLessThanOrEqual(LIMITS.peerQueueBytes);
      await world.until(() => codes.length === fit + 2);
      expect(codes.filter((code) => code === 'written').length).toBeGreaterThanOrEqual(fit - 1);
      expect(link.queuedBytes()).toBe(0);
    });

    it('fails in-flight and later requests immediately when the peer disconnects', async () => {
      answerer.reply = undefined;
      const replies: DataReply[] = [];
      for (let i = 0; i < 10; i++) link.data(write(), 60_000, (reply) => replies.push(reply));
      await world.until(() => answerer.seen.length === 10);
      await responding.close();
      await world.until(() => replies.length === 10);
      for (const reply of replies)
        expect(reply).toMatchObject({ kind: 'failed', code: 'KV_UNREACHABLE' });
      expect(link.state()).toBe('broken');
      link.data(write(), 60_000, (reply) => replies.push(reply));
      expect(replies[10]).toMatchObject({ kind: 'failed', code: 'KV_UNREACHABLE' });
    });

    it('reconnects to a peer that restarts', async () => {
      await send(write());
      await responding.close();
      await world.until(() => link.state() === 'broken');
      const again = new ScriptedPeer('b');
      const { transport } = await world.open(link.address);
      transport.start(again, again.hello);
      await world.until(() => link.state() === 'ready');
      expect(await send(write())).toEqual({ kind: 'written', stamp: STAMP });
      expect(again.seen).toHaveLength(1);
    });

    it('reports an address with no listener as unreachable', async () => {
      await responding.close();
      expect(await send(write())).toMatchObject({ kind: 'failed', code: 'KV_UNREACHABLE' });
      const result = await settled(link.control({ kind: 'probe' }, 1_000));
      expect(result).toMatchObject({ status: 'rejected', reason: { code: 'KV_UNREACHABLE' } });
    });

    it.each([RECORD_OVERHEAD.plain, 300 * 1024, 1024 * 1024, LIMITS.valueBytesHard])(
      'carries records of %i bytes both ways',
      async (size) => {
        const request = write(size);
        request.record.forEach((_, i, record) => (record[i] = i % 251));
        answerer.reply = (received) => ({
          kind: 'value',
          record: received.kind === 'write' ? received.record : undefined,
          stamp: STAMP,
        });
        const reply = await send(request, 20_000);
        const record = reply.kind === 'value' ? reply.record : undefined;
        assert(record !== undefined, 'the record came back');
        expect(record.length).toBe(size);
        expect(Buffer.compare(record, request.record)).toBe(0);
      },
    );

    it('does not let an unresponsive peer delay another', async () => {
      answerer.reply = undefined;
      const third = new ScriptedPeer('c');
      const c = await world.open();
      c.transport.start(third, third.hello);
      const a = await world.open();
      a.transport.start(caller, caller.hello);
      const [silent, quick] = [a.transport.link(link.address), a.transport.link(c.address)];
      let pending = 0;
      for (let i = 0; i < 100; i++) {
        pending += 1;
        silent.data(write(100 * 1024), 60_000, () => (pending -= 1));
      }
      expect(await send(write(), 2_000, quick)).toEqual({ kind: 'written', stamp: STAMP });
      expect(pending).toBe(100);
    });

    it('carries control requests, and measures their round trip', async () => {
      const result = await settled(link.control({ kind: 'probe' }, 1_000));
      expect(result).toMatchObject({ value: { kind: 'alive', wallMs: 17 } });
      expect(link.roundTripMs()).toBeGreaterThan(0);
    });

    it('carries the coded error of a handler', async () => {
      answerer.controlError = new KvError('KV_NO_VOTER_MAJORITY', 'n2, n3 are down', {
        hints: ['kv status'],
        replicas: [{ node: 'n2', state: 'down', detail: '14 s' }],
      });
      const calls: (() => Promise<unknown>)[] = [
        () => link.control({ kind: 'probe' }, 1_000),
        () => link.meta({ kind: 'report' }, 1_000),
      ];
      for (const call of calls) {
        const result = await settled(call());
        expect(result).toMatchObject({
          status: 'rejected',
          reason: {
            code: 'KV_NO_VOTER_MAJORITY',
            message: 'n2, n3 are down',
            hints: ['kv status'],
          },
        });
      }
    });

    it('carries metadata requests, and fails them if the hello is rejected', async () => {
      const result = await settled(link.meta({ kind: 'pull', after: 12 }, LEFT_MS));
      expect(result).toMatchObject({ value: { kind: 'behind', epoch: 12 } });
      answerer.refuse = new KvError('KV_IDENTITY_REMOVED', 'n9 was removed');
      const a = await world.open();
      a.transport.start(caller, caller.hello);
      const refused = await settled(a.transport.link(link.address).meta({ kind: 'report' }, 1_000));
      expect(refused).toMatchObject({ reason: { code: 'KV_IDENTITY_REMOVED' } });
      expect(caller.refusals[0]!.error.code).toBe('KV_IDENTITY_REMOVED');
    });

    it('carries the largest record of a repair', async () => {
      const record = new Uint8Array(LIMITS.valueBytesHard + 64).fill(7);
      const dataKey = new Uint8Array(10 + LIMITS.keyBytes).fill(DATA_PREFIX);
      answerer.repairReply = { kind: 'fetched', records: [record] };
      const fetch = { kind: 'fetch', dataKeys: [dataKey] } as const;
      const fetched = await settled(link.repair({ epoch: 7, namespace: 1, body: fetch }, 10_000));
      expect(fetched).toMatchObject({
        value: { kind: 'fetched', records: [{ length: record.length }] },
      });
      answerer.repairReply = {
        kind: 'applied',
        queuedBytes: 0,
        clients: { state: 'late', pressure: 1 },
      };
      const apply = { kind: 'apply', copies: [{ dataKey, record }], drops: [] } as const;
      const request = { epoch: 7, namespace: 1, body: apply };
      expect(await settled(link.repair(request, 10_000))).toMatchObject({
        value: { kind: 'applied', queuedBytes: 0, clients: { state: 'late', pressure: 1 } },
      });
    });

    it('delivers repair requests, replies and errors unchanged', async () => {
      for (const [query, reply] of REPAIR_EXAMPLES) {
        answerer.repairReply = reply;
        const request = { epoch: 7, namespace: 1, body: query };
        const responded = await settled(link.repair(request, LEFT_MS));
        expect(plain(responded)).toEqual(plain({ status: 'fulfilled', value: reply }));
        expect(plain(answerer.requests.at(-1))).toEqual(plain(request));
      }
      answerer.controlError = new KvError('KV_EPOCH_CHANGED', 'the owners changed');
      const body = { kind: 'begin', runs: [{ from: 0, to: 1 }] } as const;
      const failed = await settled(link.repair({ epoch: 7, namespace: 1, body }, 1_000));
      expect(failed).toMatchObject({
        reason: { code: 'KV_EPOCH_CHANGED', message: 'the owners changed' },
      });
    });

    it('fails pending requests when the link is closed', async () => {
      answerer.reply = undefined;
      const replies: DataReply[] = [];
      link.data(write(), 60_000, (reply) => replies.push(reply));
      await world.until(() => answerer.seen.length === 1);
      link.close();
      expect(replies).toMatchObject([{ kind: 'failed', code: 'KV_UNREACHABLE' }]);
      link.data(write(), 60_000, (reply) => replies.push(reply));
      expect(replies[1]).toMatchObject({ kind: 'failed', code: 'KV_UNREACHABLE' });
    });
  });
}

/** Recursively replaces byte arrays with text, so that a Buffer equals a Uint8Array. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes ${[...value].join(' ')}`;
  if (Array.isArray(value) || value instanceof Uint32Array) return [...value].map(plain);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, of]) => [name, plain(of)]));
}
