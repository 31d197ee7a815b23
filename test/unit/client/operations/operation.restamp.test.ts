import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { WriteResult } from '../../../../src/client/client.js';
import { KvError } from '../../../../src/core/errors.js';
import { LIMITS } from '../../../../src/core/limits.js';
import {
  compareVersions,
  formatVersion,
  type Version,
} from '../../../../src/core/version/version.js';
import { assert } from '../../../../src/stdx/assert.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import {
  acknowledged,
  ScriptedNodes,
  supersededBy,
  versionOf,
  type ReceivedRequest,
  type Script,
} from '../scripted-nodes.js';

const KEY = utf8Encode('k');
const VALUE = utf8Encode('v');

/** A version from a writer whose clock is `byMs` ahead of the client's. */
function ahead({ request }: ReceivedRequest, byMs = 400): Version {
  return { ms: versionOf(request).ms + byMs, logical: 3, writerHi: 7, writerLo: 7 };
}

async function put(
  script: Script,
  options: { readonly trace?: boolean; readonly timeoutMs?: number } = {},
): Promise<{ readonly nodes: ScriptedNodes; readonly result: WriteResult | KvError }> {
  const nodes = new ScriptedNodes(script);
  return { nodes, result: await nodes.end(nodes.client.put(KEY, VALUE, options)) };
}

function written(result: WriteResult | KvError): WriteResult {
  if (result instanceof KvError) throw result;
  return result;
}

/** Returns the error of an operation that must have failed. */
function failed(result: WriteResult | KvError): KvError {
  if (result instanceof KvError) return result;
  throw new Error('expected the write to fail');
}

describe('a superseded write, in a namespace of unknown mode,', () => {
  it('is restamped above the newer version and resent to the same node immediately', async () => {
    const { nodes, result } = await put((request, number) =>
      number === 0 ? supersededBy(ahead(request), 'unknown') : acknowledged(request),
    );
    const [first, second] = nodes.stamps();
    assert(first !== undefined && second !== undefined, 'it was sent twice');
    expect(nodes.requests.map(({ node }) => node)).toEqual(['n1', 'n1']);
    expect(compareVersions(second, ahead(nodes.requests[0]!))).toBeGreaterThan(0);
    expect(second).toMatchObject({ writerHi: first.writerHi, writerLo: first.writerLo });
    expect(result).toMatchObject({ kind: 'written', version: second });
    expect(nodes.scheduler.nowMs()).toBeLessThan(5);
  });

  it("advances the client's clock, so the next write needs no restamp", async () => {
    const { nodes } = await put((request, number) =>
      number === 0 ? supersededBy(ahead(request)) : acknowledged(request),
    );
    await nodes.end(nodes.client.delete(KEY));
    expect(nodes.requests).toHaveLength(3);
    expect(nodes.stamps().toSorted(compareVersions)).toEqual(nodes.stamps());
  });

  it('traces the version it was restamped above, which need not belong to the key', async () => {
    const { nodes, result } = await put(
      (request, number) => (number === 0 ? supersededBy(ahead(request)) : acknowledged(request)),
      { trace: true },
    );
    const newer = formatVersion(ahead(nodes.requests[0]!));
    expect(written(result).trace?.steps).toMatchObject([
      { node: 'client', what: 'restamp', note: `above ${newer}` },
      { node: 'n1', what: 'write' },
    ]);
  });

  it('keeps its version after an unknown outcome and explains the failure', async () => {
    const { nodes, result } = await put((request, number) =>
      number === 0 ? undefined : supersededBy(ahead(request)),
    );
    expect(nodes.requests.map(({ node }) => node)).toEqual(['n1', 'n2']);
    expect(nodes.stamps()[1]).toEqual(nodes.stamps()[0]);
    const error = failed(result);
    expect(error).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(error.message).toContain(
      'not retried with a newer version: an earlier attempt may have been acknowledged',
    );
  });

  it('also keeps its second version after an unknown outcome', async () => {
    const { nodes, result } = await put((request, number) =>
      number === 1 ? undefined : supersededBy(ahead(request)),
    );
    expect(nodes.requests).toHaveLength(3);
    expect(nodes.stamps()[2]).toEqual(nodes.stamps()[1]);
    expect(failed(result)).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
  });

  it.each(['unknown', 'not_applied'] as const)(
    'keeps the first outcome, %s, if the retry is rejected',
    async (outcome) => {
      const { result } = await put((request, number) =>
        number === 0
          ? supersededBy(ahead(request), outcome)
          : new KvError('KV_UNAVAILABLE', 'too few replicas'),
      );
      const code = outcome === 'unknown' ? 'KV_WRITE_TIMEOUT' : 'KV_UNAVAILABLE';
      expect(failed(result)).toMatchObject({ code, outcome });
    },
  );

  it.each(['unknown', 'not_applied'] as const)(
    'fails at the restamp limit with outcome %s',
    async (outcome) => {
      const { nodes, result } = await put((request) => supersededBy(ahead(request, 1), outcome));
      expect(nodes.requests).toHaveLength(LIMITS.restamps + 1);
      const code = outcome === 'unknown' ? 'KV_WRITE_TIMEOUT' : 'KV_SUPERSEDED';
      expect(failed(result)).toMatchObject({ code, outcome });
    },
  );

  it('is not restamped after its deadline', async () => {
    const { nodes, result } = await put((request) => supersededBy(ahead(request, 1)), {
      timeoutMs: 4,
    });
    expect(nodes.requests).toHaveLength(4);
    expect(failed(result).message).toContain(
      'not retried with a newer version: the operation timed out',
    );
  });

  it('is not retried if the newer version is unknown', async () => {
    const { nodes, result } = await put(() => new KvError('KV_SUPERSEDED', 'superseded'));
    expect(nodes.requests).toHaveLength(1);
    expect(failed(result).code).toBe('KV_SUPERSEDED');
  });
});

/** The ways a node can handle an attempt. */
type Step =
  | 'superseded'
  | 'left-behind'
  | 'silent'
  | 'refused'
  | 'unavailable'
  | 'overloaded'
  | 'acknowledged';

const STEPS: readonly Step[] = [
  'superseded',
  'left-behind',
  'silent',
  'refused',
  'unavailable',
  'overloaded',
  'acknowledged',
];

/** After these steps, a replica may hold the version that was sent. */
const MAY_APPLY: ReadonlySet<Step> = new Set(['left-behind', 'silent', 'overloaded']);

function scripted(steps: readonly Step[]): Script {
  return (request, number) => {
    switch (steps[number] ?? 'acknowledged') {
      case 'superseded':
        return supersededBy(ahead(request));
      case 'left-behind':
        return supersededBy(ahead(request), 'unknown');
      case 'silent':
        return undefined;
      case 'refused':
        return new KvError('KV_NOT_READY', 'the node is draining');
      case 'unavailable':
        return new KvError('KV_UNAVAILABLE', 'too few replicas');
      case 'overloaded':
        return new KvError('KV_OVERLOADED', 'full', { outcome: 'unknown' });
      case 'acknowledged':
        return acknowledged(request);
    }
  };
}

describe('for any sequence of responses, a write of unknown mode', () => {
  it('is restamped only when superseded, to a higher version, and never after an unknown outcome', async () => {
    let restamps = 0;
    let kept = 0;
    const scripts = fc.array(fc.constantFrom(...STEPS), { minLength: 1, maxLength: 12 });
    await fc.assert(
      fc.property(scripts, async (steps) => {
        const { nodes, result } = await put(scripted(steps));
        const stamps = nodes.stamps();
        const done = stamps.map((_, i) => steps[i] ?? 'acknowledged');
        let unknown = false;
        for (const [i, stamp] of stamps.slice(1).entries()) {
          unknown ||= done[i] === 'silent' || done[i] === 'overloaded';
          const superseded = done[i] === 'superseded' || done[i] === 'left-behind';
          // A write that is superseded after an unknown outcome is not resent.
          expect(superseded && unknown).toBe(false);
          if (superseded) {
            restamps += 1;
            expect(compareVersions(stamp, ahead(nodes.requests[i]!))).toBeGreaterThan(0);
          } else {
            kept += 1;
            expect(stamp).toEqual(stamps[i]);
          }
        }
        if (!(result instanceof KvError)) {
          expect(result.version).toEqual(stamps.at(-1));
          return;
        }
        const mayApply = done.some((step) => MAY_APPLY.has(step));
        expect(result.outcome).toBe(mayApply ? 'unknown' : 'not_applied');
      }),
      { numRuns: 300 },
    );
    expect(restamps).toBeGreaterThan(50);
    expect(kept).toBeGreaterThan(50);
  });
});
