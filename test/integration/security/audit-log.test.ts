import { execFileSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import type { AuditQuery, AuditRecord } from '../../../src/core/security/audit-views.js';
import { Caller } from '../../../src/core/security/caller.js';
import type { AuditSetting } from '../../../src/core/security/security-state.js';
import type { Clock } from '../../../src/env/clock.js';
import { poolThreads } from '../../../src/host/machine-limits.js';
import { eachTurn } from '../../../src/host/turn.js';
import { auditCalls } from '../../../src/node/security/io/audit-calls.js';
import { AuditLog } from '../../../src/server/audit/audit-log.js';
import { DISTINCT_MAX } from '../../../src/server/audit/audit-repeats.js';
import { QUEUED_MAX } from '../../../src/server/audit/audit-writer.js';
import type { ObservedCall } from '../../../src/server/grpc/call-observer.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';
import { TestMetadata } from '../../support/security/users.js';

let dataDir: string;
let time: Scheduler;
let metadata: TestMetadata;
let env: ReturnType<typeof realEnv>;
let audit: AuditLog;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'kv-audit-'));
  time = new Scheduler(eachTurn);
  metadata = new TestMetadata();
  const now = (): number => time.nowMs();
  const clock: Clock = { wallMs: now, monotonicMs: now, after: (ms, run) => time.after(ms, run) };
  env = { ...realEnv(), clock };
  audit = logWith(0);
  audit.start('n1');
  return async () => {
    await audit.close();
    rmSync(dataDir, { recursive: true });
  };
});

function logWith(reserveBytes: number): AuditLog {
  return new AuditLog({ ...env, dataDir, reserveBytes, metadata: metadata.current });
}

function ana(address = '10.0.0.7:1'): Caller {
  return new Caller({ kind: 'peer', user: 'ana' }, address, metadata.current);
}

function purge(fields: Partial<ObservedCall> = {}): ObservedCall {
  const request = { action: 'purge', target: 'n2' };
  return { caller: ana(), method: 'Hints', action: 'change-cluster', request, ...fields };
}

async function records(query: Partial<AuditQuery> = {}): Promise<readonly AuditRecord[]> {
  return (await audit.read({ data: false, sinceMs: 0, forwards: false, ...query })).records;
}

function set(setting: Partial<AuditSetting>): void {
  const defaults = { data: 'writes', keys: 'hashed', secret: 'a'.repeat(64) } as const;
  metadata.apply({ kind: 'set-audit', audit: { ...defaults, ...setting } });
}

const FORBIDDEN = new KvError('KV_FORBIDDEN', 'no');
const KEY = utf8Encode('cart:9');
const GET = { kind: 'get', namespace: 'default', key: KEY, level: '', trace: false } as const;
const PUT = {
  ...GET,
  kind: 'put',
  value: utf8Encode('private'),
  ttlMs: undefined,
  version: undefined,
} as const;

function operate(...requests: readonly ClientRequest[]): void {
  const timedOut = new KvError('KV_WRITE_TIMEOUT', 'late', { outcome: 'unknown' });
  for (const request of requests) audit.operation(ana(), request, timedOut);
}

describe('the audit log', () => {
  it('has a change on disk before the call is answered', async () => {
    await audit.call(purge());
    const text = readFileSync(join(dataDir, 'audit', 'changes-000001.jsonl'), 'utf8');
    expect(JSON.parse(text)).toEqual({
      time: new Date(0).toISOString(),
      node: 'n1',
      user: 'ana',
      address: '10.0.0.7:1',
      action: 'hints.purge',
      target: 'n2',
      outcome: 'ok',
      epoch: metadata.current().epoch,
    });
  });

  it('records a changing method that it has never heard of, without its request', async () => {
    await audit.call(purge({ method: 'Later' }));
    await audit.call(purge({ method: 'Status', action: 'view-cluster' }));
    expect((await records()).map(({ action, target }) => [action, target])).toEqual([
      ['call.Later', undefined],
    ]);
  });

  it('leaves out the text of refused and invalid requests', async () => {
    const text = {
      namespace: 'typed',
      node: 'typed',
      request: { action: 'typed', target: 'typed' },
    };
    await audit.call(purge({ ...text, error: FORBIDDEN }));
    await audit.call(purge({ ...text, error: new KvError('KV_USAGE', 'typed') }));
    expect(await records()).toMatchObject([{ outcome: 'refused' }, { outcome: 'failed' }]);
    expect(JSON.stringify(await records())).not.toContain('typed');
  });

  it.each([
    ['10.0.0.7', '10.0.0.7'],
    ['::1', '::1'],
    ['::ffff:10.0.0.7', '10.0.0.7'],
  ])('merges the failures from %s per minute', async (host, address) => {
    for (let port = 1; port <= 50; port++)
      await audit.call(
        purge({ caller: ana(`${host}:${port}`), action: 'login', error: FORBIDDEN }),
      );
    expect(await records()).toHaveLength(1);
    await time.advance(60_000);
    expect(await records()).toMatchObject([{ action: 'login' }, { address, count: 49 }]);
  });

  it('only counts failures from very many addresses, and still records changes', async () => {
    for (let i = 0; i < DISTINCT_MAX + 70; i++)
      await audit.call(purge({ caller: ana(`10.0.1.${i}:1`), error: FORBIDDEN }));
    await audit.call(purge());
    await audit.close();
    expect((await records()).slice(DISTINCT_MAX)).toMatchObject([
      { action: 'hints.purge' },
      { action: 'audit.merged', count: 70 },
    ]);
  });

  it('holds a bounded number of records while it cannot write, and notes the gap', async () => {
    writeFileSync(join(dataDir, 'audit'), '');
    await audit.call(purge());
    for (let i = 0; i < QUEUED_MAX + 4; i++) audit.record({ action: 'a', outcome: 'ok' });
    expect(audit.problem()).toMatch(/cannot write .* holds 20000 records .* dropped 5/);
    rmSync(join(dataDir, 'audit'));
    expect((await records()).at(-1)).toMatchObject({ action: 'audit.dropped', count: 5 });
    expect(env.metrics.value('kv_audit_records_total', { log: 'changes' })).toBe(QUEUED_MAX + 1);
    expect(audit.problem()).toContain('recently dropped 5');
    await time.advance(600_000);
    expect(audit.problem()).toBeUndefined();
  });

  it('neither writes nor serves files while the node is starting', async () => {
    audit = logWith(0);
    await audit.call(purge());
    expect(existsSync(join(dataDir, 'audit'))).toBe(false);
    const starting = (): KvError => new KvError('KV_NOT_READY', 'starting');
    const calls = auditCalls({ ...env, audit, starting, metadata: () => undefined });
    await expect(calls.audit({ data: false, sinceMs: 0, forwards: false }, 5_000)).rejects.toThrow(
      'starting',
    );
    audit.start('n1');
    expect(await records()).toHaveLength(1);
  });
});

describe('data auditing', () => {
  it('is off until asked for', () => {
    expect(audit.watchesData()).toBe(false);
    set({});
    expect(audit.watchesData()).toBe(true);
    set({ data: 'off' });
    expect(audit.watchesData()).toBe(false);
  });

  it('records reads and scans only at all, and each key of a transaction', async () => {
    const writes = [PUT, { kind: 'delete', key: KEY }] as const;
    const conditions = [{ kind: 'absent', key: KEY }] as const;
    for (const data of ['writes', 'all'] as const) {
      set({ data });
      operate(GET, { ...PUT, kind: 'transact', id: undefined, conditions, writes });
      await audit.call({ caller: ana(), method: 'Scan', action: 'read', namespace: 'default' });
    }
    const actions = (await records({ data: true })).map(({ action }) => action.slice(5));
    expect(actions).toEqual(['put', 'delete', 'get', 'check', 'put', 'delete', 'scan']);
    expect(await records()).toEqual([]);
  });

  it('records each key of a snapshot as a read', async () => {
    const keys = [KEY, utf8Encode('{cart:9}:total')];
    const snapshot = { ...GET, kind: 'snapshot', keys, keysOnly: false } as const;
    for (const data of ['writes', 'all'] as const) {
      set({ data, keys: 'plain' });
      operate(snapshot, { ...snapshot, keys: [KEY], keysOnly: true });
    }
    expect((await records({ data: true })).map(({ action, key }) => [action, key])).toEqual([
      ['data.get', 'text:cart:9'],
      ['data.get', 'text:{cart:9}:total'],
      ['data.exists', 'text:cart:9'],
    ]);
  });

  it('hashes keys with the secret unless asked, and finds them either way', async () => {
    set({ secret: 'b'.repeat(64) });
    operate(PUT);
    set({});
    operate(PUT, { ...PUT, key: utf8Encode('other') });
    expect(JSON.stringify(await records({ data: true }))).not.toMatch(/cart|other|private/);
    set({ keys: 'plain' });
    operate(PUT);
    const found = await records({ data: true, key: KEY });
    expect(found.map(({ key }) => key).join()).toMatch(/^hmac:[0-9a-f]{32},text:cart:9$/);
    expect(found[0]).toMatchObject({ target: 'default', outcome: 'unknown' });
  });

  it('leaves the disk reserve to the store, while changes are still recorded', async () => {
    audit = logWith(Number.MAX_SAFE_INTEGER);
    audit.start('n1');
    set({});
    operate(PUT);
    await audit.call(purge());
    expect(await records({ data: true })).toEqual([]);
    expect(await records()).toHaveLength(1);
    expect(audit.problem()).toContain('--disk-reserve');
  });
});

it('an audit file that hangs is reported, and gets its records afterwards', async () => {
  const path = join(dataDir, 'pipe');
  execFileSync('mkfifo', [path]);
  // Each of these holds a thread of the pool until the pipe has a writer.
  const hung = Array.from({ length: poolThreads() }, () => open(path, 'r'));
  audit.record({ action: 'backup.create', outcome: 'ok' });
  await time.advance(11_000);
  const problem = audit.problem();
  const writer = openSync(path, 'r+');
  for (const file of await Promise.all(hung)) await file.close();
  closeSync(writer);

  expect(problem).toContain('the disk hangs');
  expect(await records()).toHaveLength(1);
  expect(audit.problem()).toBeUndefined();
});
