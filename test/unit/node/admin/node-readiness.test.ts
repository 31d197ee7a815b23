import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { LeftCluster } from '../../../../src/core/left-cluster.js';
import { NodeReadiness } from '../../../../src/node/admin/node-readiness.js';
import type { EventSink } from '../../../../src/node/services.js';

let told: string[];
let changes: number;
let readiness: NodeReadiness;

beforeEach(() => {
  told = [];
  changes = 0;
  const events: EventSink = {
    emit: ({ severity, message }) => {
      told.push(`${severity}: ${message}`);
    },
  };
  readiness = new NodeReadiness(events);
  readiness.subscribe(() => {
    changes += 1;
  });
});

describe('a node that was drained', () => {
  beforeEach(() => {
    readiness.ready();
    readiness.setDrained(true);
  });

  it('refuses clients, who may go elsewhere, and nobody else', () => {
    expect(readiness.notReady()).toBeUndefined();
    expect(readiness.refusesClients()).toMatchObject({
      code: 'KV_NOT_READY',
      message: 'the node was drained: it takes no clients, and goes on as a replica',
    });
  });

  it('tells of it once, and of the end of it', () => {
    readiness.setDrained(true);
    readiness.setDrained(false);
    expect(readiness.refusesClients()).toBeUndefined();
    expect(told).toEqual(['warn: drained: takes no clients', 'info: takes clients again']);
    expect(changes).toBe(3);
  });

  it('says that it is about to stop when it is', () => {
    readiness.drain();
    expect(readiness.refusesClients()?.message).toContain('it will stop soon');
  });
});

describe('a node that is no member any more', () => {
  it('sends clients elsewhere: for them nothing is over', () => {
    readiness.ready();
    readiness.fail(new KvError('KV_IDENTITY_REMOVED', 'n4 has left'));
    expect(readiness.notReady()?.code).toBe('KV_IDENTITY_REMOVED');
    const refusal = readiness.refusesClients();
    expect(refusal).toMatchObject({ code: 'KV_NOT_READY', message: 'n4 has left' });
    expect(refusal?.row.retryable).toBe(true);
  });

  it('has not failed when it has left as it was to', () => {
    readiness.fail(new LeftCluster('n4', 'kv'));
    readiness.fail(new KvError('KV_IDENTITY_REMOVED', 'n4 was removed'));
    expect(told).toEqual([expect.stringMatching(/^info: n4 has left cluster kv: /)]);
  });

  it('unlike one whose store has failed, which says so', () => {
    readiness.ready();
    readiness.fail(new KvError('KV_STORE_FAILED', 'no space'));
    expect(readiness.refusesClients()?.code).toBe('KV_STORE_FAILED');
  });
});

describe('the vote of a node that has failed', () => {
  const rolledBack = new KvError('KV_ROLLED_BACK', 'n3 runs from an old image of its disk');
  const storeFailed = new KvError('KV_STORE_FAILED', 'no space');

  it('is refused when it may have forgotten what it promised', () => {
    readiness.fail(rolledBack);
    expect(readiness.refusesToVote()).toMatchObject({
      code: 'KV_NOT_READY',
      message: 'n3 runs from an old image of its disk',
    });
  });

  it('is refused when that is found after it was ready', () => {
    readiness.ready();
    readiness.fail(rolledBack);
    expect(readiness.refusesToVote()?.code).toBe('KV_NOT_READY');
  });

  it('is given after a failure of its store, unless it had none before', () => {
    readiness.fail(storeFailed);
    expect(readiness.refusesToVote()?.code).toBe('KV_NOT_READY');
    const other = new NodeReadiness({ emit: () => undefined });
    other.ready();
    other.fail(storeFailed);
    expect(other.refusesToVote()).toBeUndefined();
  });
});
