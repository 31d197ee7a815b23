import { describe, expect, it } from 'vitest';
import type { Hello } from '../../../../src/core/messages.js';
import { METADATA_FORMAT } from '../../../../src/core/metadata/cluster-metadata.js';
import { refuseRequest } from '../../../../src/core/metadata/peer-rights.js';
import { validateHello, type HelloCheck } from '../../../../src/node/identity/hello-validation.js';
import { PeerAdmission } from '../../../../src/node/identity/peer-admission.js';
import {
  evaluateStart,
  PeerMemory,
  type SeenStart,
  type StartClaim,
} from '../../../../src/node/identity/peer-memory.js';
import { after, clusterOfSize, idOf } from '../../../support/metadata/states.js';

const metadata = clusterOfSize(3);
const helloOf = (n: number, more: Partial<Hello> = {}): Hello => ({
  clusterId: metadata.clusterId,
  nodeId: idOf(n),
  name: `n${n}`,
  boot: 5,
  nonce: `${n}`.repeat(16),
  sequence: 100,
  wireMin: 1,
  wireMax: 1,
  format: METADATA_FORMAT,
  ...more,
});
const seen: SeenStart = { boot: 5, nonce: helloOf(2).nonce, sequence: 100 };

/** Returns the error code with which n1 rejects this hello from n2. */
function verdict(remote: Partial<Hello>, check: Partial<HelloCheck> = {}): string | undefined {
  const base = { own: helloOf(1), remote: helloOf(2, remote), metadata, seen: undefined };
  return validateHello({ ...base, ...check })?.code;
}

describe('a hello', () => {
  it('from a member is accepted, even if the member is not known here yet', () => {
    expect(verdict({})).toBeUndefined();
    expect(verdict({ nodeId: idOf(9), name: 'n9' })).toBeUndefined();
    expect(verdict({ clusterId: '' })).toBeUndefined();
    expect(
      verdict({}, { own: helloOf(1, { clusterId: '' }), metadata: undefined }),
    ).toBeUndefined();
  });

  it('with other wire versions is accepted only if the ranges overlap', () => {
    expect(verdict({ wireMin: 1, wireMax: 3 })).toBeUndefined();
    expect(verdict({ wireMin: 2, wireMax: 3 })).toBe('KV_FORMAT_UNKNOWN');
    expect(verdict({}, { own: helloOf(1, { wireMin: 2, wireMax: 4 }) })).toBe('KV_FORMAT_UNKNOWN');
  });

  it('from a node before the previous release is rejected, whatever format is stored', () => {
    expect(verdict({ format: 11 })).toBe('KV_FORMAT_UNKNOWN');
    expect(verdict({ format: 11 }, { metadata: undefined })).toBe('KV_FORMAT_UNKNOWN');
    expect(verdict({ format: 12 })).toBeUndefined();
  });

  it('from another cluster is rejected', () => {
    expect(verdict({ clusterId: 'd'.repeat(16) })).toBe('KV_CLUSTER_MISMATCH');
  });

  it('from a node too old for the metadata is rejected', () => {
    const newer = { ...metadata, minFormat: METADATA_FORMAT + 1 };
    expect(verdict({}, { metadata: newer })).toBe('KV_FORMAT_UNKNOWN');
    expect(verdict({ format: METADATA_FORMAT + 1 }, { metadata: newer })).toBeUndefined();
  });

  it('from a removed node is rejected, even without a cluster id', () => {
    const removed = after(metadata, { kind: 'remove', nodeId: idOf(2) });
    expect(verdict({}, { metadata: removed })).toBe('KV_IDENTITY_REMOVED');
    expect(verdict({ clusterId: '' }, { metadata: removed })).toBe('KV_IDENTITY_REMOVED');
  });

  it('with the local node id is accepted only from this process', () => {
    expect(verdict({}, { remote: helloOf(1) })).toBeUndefined();
    expect(verdict({}, { remote: helloOf(1, { nonce: 'f'.repeat(16) }) })).toBe('KV_CLONE');
  });

  it('is rejected if its boot count went back, or its sequence did after a restart', () => {
    expect(verdict({ boot: 4 }, { seen })).toBe('KV_ROLLED_BACK');
    expect(verdict({ boot: 6, nonce: 'a'.repeat(16), sequence: 99 }, { seen })).toBe(
      'KV_ROLLED_BACK',
    );
    expect(verdict({ boot: 6, nonce: 'a'.repeat(16), sequence: 100 }, { seen })).toBeUndefined();
  });

  it('rejected as a rollback names the way back', () => {
    const refused = (hello: Partial<Hello>): string =>
      validateHello({ own: helloOf(1), remote: helloOf(2, hello), metadata, seen })?.message ?? '';
    const cut = refused({ boot: 6, nonce: 'a'.repeat(16), sequence: 99 });
    expect(cut).toContain('old disk image or lost the end of its log: it reports boot 6');
    expect(cut).toContain('--accept-rollback --confirm n2');
    expect(refused({ boot: 4 })).toContain('started from an old disk image: it reports boot 4');
  });

  it('from the same process may have a lower sequence, because messages can be reordered', () => {
    expect(verdict({ sequence: 7 }, { seen })).toBeUndefined();
  });

  it('with a known boot and a different nonce is refused, and the first process is not', () => {
    const other = { nonce: 'f'.repeat(16) };
    expect(verdict(other, { seen })).toBe('KV_CLONE');
    const memory = new PeerMemory();
    memory.observe({ ...helloOf(2), direct: true });
    expect(memory.observe({ ...helloOf(2, other), direct: true })).toBe('clone');
    const known = { seen: memory.seen(idOf(2)) };
    expect(verdict({}, known)).toBeUndefined();
    expect(verdict(other, known)).toBe('KV_CLONE');
    expect(verdict({ boot: 4 }, known)).toBe('KV_ROLLED_BACK');
    expect(verdict({ boot: 6 }, known)).toBeUndefined();
  });
});

describe('an indirect boot claim', () => {
  const claim: StartClaim = { ...helloOf(2), direct: false };

  it('advances the known boot and sequence', () => {
    const later = { ...claim, boot: 6, nonce: 'a'.repeat(16), sequence: 200 };
    expect(evaluateStart(seen, later)).toEqual({
      verdict: 'plausible',
      seen: { boot: 6, nonce: later.nonce, sequence: 200 },
    });
    expect(evaluateStart(undefined, { ...claim, sequence: undefined }).seen.sequence).toBe(0);
  });

  it('is treated as stale if it is lower', () => {
    expect(evaluateStart(seen, { ...claim, boot: 4 })).toEqual({ verdict: 'stale', seen });
    expect(evaluateStart(seen, { ...claim, boot: 6, sequence: 1 })).toEqual({
      verdict: 'stale',
      seen,
    });
  });

  it('is enough to prove a clone', () => {
    expect(evaluateStart(seen, { ...claim, nonce: 'f'.repeat(16) })).toEqual({
      verdict: 'clone',
      seen,
    });
  });

  it('never lowers the sequence, and does not treat a missing one as zero', () => {
    const unannounced = { ...claim, boot: 6, nonce: 'a'.repeat(16), sequence: undefined };
    expect(evaluateStart(seen, unannounced)).toMatchObject({
      verdict: 'plausible',
      seen: { boot: 6, sequence: 100 },
    });
  });
});

describe('peer admission', () => {
  function admission(known = metadata) {
    const events: string[] = [];
    const conflicts: string[] = [];
    const peers = new PeerAdmission({
      own: () => helloOf(1),
      metadata: () => known,
      memory: new PeerMemory(),
      events: { emit: ({ severity, message }) => void events.push(`${severity}: ${message}`) },
      onOwnConflict: (error) => void conflicts.push(error.code),
    });
    return { peers, events, conflicts };
  }

  it('reports a rejection once per boot, however often the peer retries', () => {
    const { peers, events } = admission();
    const foreign = helloOf(2, { clusterId: 'd'.repeat(16) });
    for (let i = 0; i < 3; i++) expect(peers.admit(foreign)?.code).toBe('KV_CLUSTER_MISMATCH');
    expect(events).toHaveLength(1);
    peers.admit({ ...foreign, boot: 6 });
    expect(events).toHaveLength(2);
  });

  it('warns about a removed node only if it restarts', () => {
    const { peers, events } = admission(after(metadata, { kind: 'remove', nodeId: idOf(3) }));
    peers.onBootClaim({ ...helloOf(3), direct: true });
    expect(peers.admit(helloOf(3))?.code).toBe('KV_IDENTITY_REMOVED');
    expect(peers.admit(helloOf(3, { boot: 6 }))?.code).toBe('KV_IDENTITY_REMOVED');
    expect(events).toEqual([
      'info: n3 was notified that it is no longer a member',
      expect.stringMatching(/^warn: refused: n3 .* was removed from cluster/),
    ]);
  });

  it('does not let relayed gossip vouch for an old image', () => {
    const { peers } = admission();
    peers.admit(helloOf(2));
    const image = helloOf(2, { boot: 6, nonce: 'f'.repeat(16), sequence: 50 });
    peers.onBootClaim({ ...image, sequence: 200, direct: false });
    expect(peers.admit(image)?.code).toBe('KV_ROLLED_BACK');
  });

  it('detects that the local node is a clone or was rolled back', () => {
    for (const [boot, code] of [
      [5, 'KV_CLONE'],
      [6, 'KV_ROLLED_BACK'],
    ] as const) {
      const { peers, conflicts } = admission();
      peers.onBootClaim({ ...helloOf(1), direct: false });
      peers.onBootClaim({ ...helloOf(1, { boot: 4, nonce: 'f'.repeat(16) }), direct: false });
      expect(conflicts).toEqual([]);
      peers.onBootClaim({ ...helloOf(1, { boot, nonce: 'f'.repeat(16) }), direct: false });
      expect(conflicts).toEqual([code]);
    }
  });
});

describe('a peer', () => {
  const joiner = helloOf(9, { clusterId: '' });
  const removed = after(metadata, { kind: 'remove', nodeId: idOf(3) });

  it('may send any request if it is a member or names this cluster', () => {
    for (const requestKind of ['data', 'control', 'prepare', 'learn', 'report'] as const) {
      expect(refuseRequest(helloOf(2, { clusterId: '' }), metadata, requestKind)).toBeUndefined();
      expect(refuseRequest(helloOf(9), metadata, requestKind)).toBeUndefined();
    }
  });

  it('may only join and pull if it belongs to no cluster', () => {
    for (const requestKind of ['join', 'pull'] as const)
      expect(refuseRequest(joiner, metadata, requestKind)).toBeUndefined();
    for (const requestKind of ['data', 'control', 'prepare', 'accept', 'learn', 'report'] as const)
      expect(refuseRequest(joiner, metadata, requestKind)?.code).toBe('KV_CLUSTER_MISMATCH');
  });

  it('may only gossip if it was removed, so that it learns of the removal', () => {
    expect(refuseRequest(helloOf(3), removed, 'control')).toBeUndefined();
    for (const requestKind of ['data', 'prepare', 'accept', 'learn'] as const)
      expect(refuseRequest(helloOf(3), removed, requestKind)?.code).toBe('KV_IDENTITY_REMOVED');
  });

  it('may only join and pull while the local node belongs to no cluster', () => {
    expect(refuseRequest(helloOf(2), undefined, 'data')?.code).toBe('KV_NOT_READY');
    expect(refuseRequest(helloOf(2), undefined, 'pull')).toBeUndefined();
  });
});

describe('a process whose place a later one has taken', () => {
  it('is refused data on the connections that it still has', () => {
    const admission = new PeerAdmission({
      own: () => helloOf(1),
      metadata: () => metadata,
      memory: new PeerMemory(),
      events: { emit: () => undefined },
      onOwnConflict: () => undefined,
    });
    const [original, copy] = [helloOf(2), helloOf(2, { boot: 6, nonce: 'c'.repeat(16) })];
    admission.admit(original);
    expect(admission.admitRequest(original, 'data')).toBeUndefined();
    admission.admit(copy);
    expect(admission.admitRequest(original, 'data')?.code).toBe('KV_NOT_READY');
    expect(admission.admitRequest(original, 'repair')?.code).toBe('KV_NOT_READY');
    expect(admission.admitRequest(copy, 'data')).toBeUndefined();
  });
});
