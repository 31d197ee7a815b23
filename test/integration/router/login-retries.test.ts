import { describe, expect, it } from 'vitest';
import { expected, KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
import type { ScanRequest } from '../../../src/core/scan/scan-messages.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { routerLogIn } from '../../../src/router/io/router-login.js';
import { openRouterPort, type RouterPortOptions } from '../../support/rpc/router-port.js';

const EMPTY = new Uint8Array(0);
const COMMON = { namespace: 'default', level: '' };
const KEY = { ...COMMON, key: Uint8Array.of(1), trace: false };
const DELETE = { ...KEY, kind: 'delete', version: undefined } as const;
const WRITTEN: ClientResult = {
  kind: 'written',
  version: { ms: 1, logical: 0, writerHi: 1, writerLo: 1 },
  ...{ acks: ['n1'], coordinator: 'n1', tookMs: 1, warnings: [], trace: undefined },
};
const SCAN: ScanRequest = {
  ...COMMON,
  ...{ prefix: EMPTY, tag: EMPTY, from: EMPTY, to: EMPTY },
  ...{ keysOnly: true, pageSize: 0, cursor: '' },
};
const PAGE = { entries: [], cursor: '', startCursor: '', progress: 1, clusterId: 'c1' };
const OVERLOADED = new KvError('KV_OVERLOADED', 'full');

const limited = (retryAfterMs: number): KvError =>
  new KvError('KV_RATE_LIMITED', 'too fast', { retryAfterMs });

async function loginTo(node: RouterPortOptions): Promise<CallerAccess> {
  const { security, router } = await openRouterPort(node);
  const remote = { address: '127.0.0.1:1', host: '127.0.0.1', tls: false };
  return await routerLogIn(security, router, { ...remote, auth: 'none', end: () => undefined })();
}

/** Deletes a key on a node that first gives these errors. */
async function deleteAfter(...errors: readonly KvError[]) {
  let attempts = 0;
  const access = await loginTo({ execute: (_, done) => done(errors[attempts++] ?? WRITTEN) });
  const end = await new Promise((done) => access.execute(DELETE, 30_000, done));
  return { end, attempts };
}

describe("the access of a router's Redis client", () => {
  it('retries after an overload and a rate limit', async () => {
    expect(await deleteAfter(OVERLOADED, limited(1))).toMatchObject({
      end: { kind: 'written' },
      attempts: 3,
    });
  });

  it('keeps the version of a write that may have applied, and waits for its replicas', async () => {
    const unavailable = new KvError('KV_UNAVAILABLE', 'too few replicas');
    const unknown = new KvError('KV_OVERLOADED', 'full', { outcome: 'unknown' });
    const errors = [unknown, unavailable, unavailable, unavailable];
    const versions = new Set<string>();
    const access = await loginTo({
      execute: (request, done) => {
        versions.add(JSON.stringify('version' in request && request.version));
        done(errors.shift() ?? WRITTEN);
      },
    });
    const end = await new Promise((done) => access.execute(DELETE, 30_000, done));
    expect(end).toMatchObject({ kind: 'written' });
    expect(versions.size).toBe(1);
  });

  it.each([
    ['if the limit outlasts its time', limited(60_000)],
    ['after another error', new KvError('KV_USAGE', 'malformed')],
  ])('does not retry %s', async (_, error) => {
    const { code, outcome } = error;
    expect(await deleteAfter(error)).toMatchObject({ end: { code, outcome }, attempts: 1 });
  });

  it.each([
    [1, { progress: 1 }],
    [60_000, { code: 'KV_RATE_LIMITED' }],
  ])('retries a page of a scan only if it can wait %i ms', async (waitMs, end) => {
    let attempts = 0;
    const access = await loginTo({
      scan: () => (attempts++ === 0 ? Promise.reject(limited(waitMs)) : Promise.resolve(PAGE)),
    });
    expect(await access.scan(SCAN, 30_000).catch(expected)).toMatchObject(end);
  });
});
