import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { firstStep, foundersOf, waitsToBegin } from '../../../../src/node/io/first-start.js';
import type { SeedResponse } from '../../../../src/node/io/seeds.js';
import { DESCRIBE } from '../../../support/views/every-field.js';

const [N1, N2, N3] = ['n1:7400', 'n2:7400', 'n3:7400'] as const;
const founders = [N1, N2, N3];

const waiting = (address: string, list: readonly string[] = founders): SeedResponse => ({
  address,
  error: waitsToBegin({ own: address, founders: list }),
});
const starting = (address: string): SeedResponse => ({
  address,
  error: new KvError('KV_NOT_READY', 'the node is starting'),
});
const silent = (address: string): SeedResponse => ({
  address,
  error: new KvError('KV_UNREACHABLE', `${address}: connection refused`),
});
const member = (address: string, clusterId = DESCRIBE.clusterId): SeedResponse => ({
  address,
  view: { ...DESCRIBE, clusterId },
});

describe('nodes started with the same --init --join', () => {
  it('let the first node create the cluster once all others are waiting', () => {
    expect(firstStep({ own: N1, founders }, [waiting(N2), waiting(N3)])).toEqual({ kind: 'begin' });
    expect(firstStep({ own: N2, founders }, [waiting(N1), waiting(N3)])).toEqual({
      kind: 'wait',
      why: `waiting for ${N1} to create the cluster`,
    });
  });

  it.each([silent, starting])(
    'do not create a cluster while one of them may already have one (%#)',
    (unknown) => {
      const step = firstStep({ own: N1, founders }, [waiting(N2), unknown(N3)]);
      expect(step).toMatchObject({ kind: 'wait', why: expect.stringContaining(N3) as string });
    },
  );

  it('join the cluster that one of them is in, even after losing their directory', () => {
    const step = firstStep({ own: N1, founders }, [silent(N2), member(N3)]);
    expect(step).toMatchObject({ kind: 'join', cluster: { clusterId: DESCRIBE.clusterId } });
  });

  it('refuse to choose between two clusters', () => {
    const responses = [member(N2), member(N3, 'f'.repeat(16))];
    expect(() => firstStep({ own: N1, founders }, responses)).toThrow(
      expect.objectContaining({ code: 'KV_CLUSTER_MISMATCH' }),
    );
  });

  it('wait if one has a different list, and report that list', () => {
    const step = firstStep({ own: N1, founders: [N1, N2] }, [waiting(N2)]);
    expect(step).toEqual({
      kind: 'wait',
      why: `waiting for ${N2}: started with a different --join, ${founders.join()}`,
    });
  });

  it('ignore order and duplicates in the list', () => {
    const list = [3, 1, 2, 1].map((n) => ({ host: `n${n}`, port: 7400 }));
    expect(foundersOf(list)).toEqual(founders);
  });

  it('never create two clusters, whichever nodes can reach each other', async () => {
    const received = fc.constantFrom(waiting, starting, silent);
    await fc.assert(
      fc.property(fc.array(received, { minLength: 9, maxLength: 9 }), (message) => {
        const beginners = founders.filter((own, i) => {
          const responses = founders.flatMap((other, j) =>
            other === own ? [] : [message[3 * i + j]!(other)],
          );
          return firstStep({ own, founders }, responses).kind === 'begin';
        });
        expect(beginners.length).toBeLessThanOrEqual(1);
      }),
    );
  });
});
