import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { LeftCluster } from '../../../../src/core/left-cluster.js';
import type { EventSink } from '../../../../src/core/views/event-views.js';
import { NodeReadiness } from '../../../../src/node/readiness/node-readiness.js';

let messages: string[];
let changes: number;
let readiness: NodeReadiness;

beforeEach(() => {
  messages = [];
  changes = 0;
  const events: EventSink = {
    emit: ({ severity, message }) => {
      messages.push(`${severity}: ${message}`);
    },
  };
  readiness = new NodeReadiness(events);
  readiness.subscribe(() => {
    changes += 1;
  });
});

describe('a drained node', () => {
  beforeEach(() => {
    readiness.ready();
    readiness.setDrained(true);
  });

  it('rejects only clients, which can use another node', () => {
    expect(readiness.notReady()).toBeUndefined();
    expect(readiness.refusesClients()).toMatchObject({
      code: 'KV_NOT_READY',
      message: 'the node is drained: it rejects clients but still serves as a replica',
    });
  });

  it('emits one event when drained and one when it accepts clients again', () => {
    readiness.setDrained(true);
    readiness.setDrained(false);
    expect(readiness.refusesClients()).toBeUndefined();
    expect(messages).toEqual(['warn: drained: rejects clients', 'info: accepts clients again']);
    expect(changes).toBe(3);
  });

  it('reports when it is about to stop', () => {
    readiness.drain();
    expect(readiness.refusesClients()?.message).toContain('and will stop soon');
  });
});

describe('a node that is no longer a member', () => {
  it('rejects clients with a retryable error', () => {
    readiness.ready();
    readiness.fail(new KvError('KV_IDENTITY_REMOVED', 'n4 has left'));
    expect(readiness.notReady()?.code).toBe('KV_NOT_READY');
    const refusal = readiness.refusesClients();
    expect(refusal).toMatchObject({ code: 'KV_NOT_READY', message: 'n4 has left' });
    expect(refusal?.row.retryable).toBe(true);
  });

  it('does not report a planned departure as a failure', () => {
    readiness.fail(new LeftCluster('n4', 'kv'));
    readiness.fail(new KvError('KV_IDENTITY_REMOVED', 'n4 was removed'));
    expect(messages).toEqual([expect.stringMatching(/^info: n4 has left cluster kv: /)]);
  });

  it('differs from a node with a failed store, which returns KV_STORE_FAILED', () => {
    readiness.ready();
    readiness.fail(new KvError('KV_STORE_FAILED', 'no space'));
    expect(readiness.refusesClients()?.code).toBe('KV_STORE_FAILED');
  });
});

describe('a failed node', () => {
  const rolledBack = new KvError('KV_ROLLED_BACK', 'n3 runs from an old image of its disk');
  const storeFailed = new KvError('KV_STORE_FAILED', 'no space');

  it('refuses to vote if it may have lost its promises', () => {
    readiness.fail(rolledBack);
    expect(readiness.refusesToVote()).toMatchObject({
      code: 'KV_NOT_READY',
      message: 'n3 runs from an old image of its disk',
    });
  });

  it('refuses to vote if the rollback is detected after it became ready', () => {
    readiness.ready();
    readiness.fail(rolledBack);
    expect(readiness.refusesToVote()?.code).toBe('KV_NOT_READY');
  });

  it('still votes after a store failure, unless it was never ready', () => {
    readiness.fail(storeFailed);
    expect(readiness.refusesToVote()?.code).toBe('KV_NOT_READY');
    const other = new NodeReadiness({ emit: () => undefined });
    other.ready();
    other.fail(storeFailed);
    expect(other.refusesToVote()).toBeUndefined();
  });
});
