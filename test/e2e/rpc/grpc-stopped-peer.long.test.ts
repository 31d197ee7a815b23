import { fork, type ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import type { DataReply } from '../../../src/core/messages.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { nextTurn } from '../../../src/host/turn.js';
import { openPeer, READ, type OpenPeer } from '../../support/rpc/grpc-fixtures.js';

function call(link: PeerLink, remainingMs: number): Promise<DataReply> {
  return new Promise((resolve) => {
    link.data(READ, remainingMs, resolve);
  });
}

describe('a peer whose process is paused', () => {
  let child: ChildProcess;
  let port: number;
  let caller: OpenPeer;

  beforeEach(async () => {
    caller = await openPeer('a');
    const program = fileURLToPath(new URL('peer-process.ts', import.meta.url));
    child = fork(program, [], { execArgv: ['--import', 'tsx'] });
    port = await new Promise<number>((resolve) => {
      child.once('message', (message) => {
        resolve(Number(message));
      });
    });
  });

  afterEach(async () => {
    child.kill('SIGCONT');
    child.disconnect();
    await caller.transport.close();
  });

  it('times out requests without delaying other peers, then resumes on the same stream', async () => {
    const other = await openPeer('c');
    const stopped = caller.transport.link({ host: '127.0.0.1', port });
    const quick = caller.transport.link(other.address);
    expect((await call(stopped, 5_000)).kind).toBe('value');
    child.kill('SIGSTOP');
    const late = Array.from({ length: 50 }, () => call(stopped, 300));
    for (let i = 0; i < 50; i++) expect((await call(quick, 5_000)).kind).toBe('value');
    for (const reply of await Promise.all(late))
      expect(reply).toMatchObject({ kind: 'failed', code: 'timeout' });
    expect(stopped.state()).toBe('ready');
    child.kill('SIGCONT');
    expect((await call(stopped, 10_000)).kind).toBe('value');
    expect(stopped.state()).toBe('ready');
    await other.transport.close();
  });

  it('is unreachable for a new link, which connects once the peer resumes', async () => {
    child.kill('SIGSTOP');
    const link = caller.transport.link({ host: '127.0.0.1', port });
    const reply = await call(link, 2 * LIMITS.dialMs);
    expect(reply).toMatchObject({ kind: 'failed', code: 'KV_UNREACHABLE' });
    expect(link.state()).toBe('broken');
    child.kill('SIGCONT');
    while (link.state() !== 'ready') await nextTurn();
    expect((await call(link, 5_000)).kind).toBe('value');
  });
});
