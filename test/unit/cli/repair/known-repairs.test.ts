import { describe, expect, it } from 'vitest';
import {
  endedText,
  knownRepair,
  type FoundRepair,
  type KnownRepairs,
} from '../../../../src/cli/repair/known-repairs.js';
import { KvError } from '../../../../src/core/errors.js';
import type { RepairJobState } from '../../../../src/core/repair/repair-views.js';
import { repairJob } from '../../../support/views/example-repair.js';

const SILENT = [{ node: 'n1', error: { code: 'KV_UNREACHABLE', message: 'it is normal' } }];

function repair(id: string, state: RepairJobState): FoundRepair {
  return { endpoint: { host: 'h', port: 1, node: 'n1' }, job: repairJob(id, state) };
}

function failure(known: KnownRepairs, id: string | undefined): unknown {
  try {
    return knownRepair(known, id);
  } catch (error) {
    return error;
  }
}

describe('looking up a repair', () => {
  it('returns the named one, else the newest running one, else the newest', () => {
    const [done, running] = [repair('r-2', 'done'), repair('r-1', 'running')];
    const known = { found: [done, running], missing: SILENT };
    expect(knownRepair(known, undefined)).toBe(running);
    expect(knownRepair(known, 'r-2')).toBe(done);
    expect(knownRepair({ found: [done], missing: [] }, undefined)).toBe(done);
  });

  it('fails with a usage error if all nodes responded and none has it', () => {
    const known = { found: [repair('r-2', 'done')], missing: [] };
    const wrong = { code: 'KV_USAGE', message: 'repair r-298e not found' };
    expect(failure(known, 'r-298e')).toMatchObject(wrong);
    expect(failure({ found: [], missing: [] }, undefined)).toMatchObject({
      code: 'KV_USAGE',
      message: 'no repair has been requested',
    });
  });

  it('fails as unavailable if an unresponsive node may have it', () => {
    const named = failure({ found: [repair('r-2', 'done')], missing: SILENT }, 'r-298e');
    expect(named).toMatchObject({
      code: 'KV_UNAVAILABLE',
      message: 'repair r-298e not found; n1 did not respond',
      hints: ['kv status', 'kv job list'],
    });
    expect(named instanceof KvError && named.row.exit).toBe(75);
    expect(failure({ found: [], missing: SILENT }, undefined)).toMatchObject({
      code: 'KV_UNAVAILABLE',
      message: 'no repair found; n1 did not respond',
    });
  });
});

describe('cancelling a repair', () => {
  it('reports that it has already ended, even if it ended during the request', () => {
    expect(endedText(repairJob('r-1', 'running'), repairJob('r-1', 'cancelled'))).toBe('');
    const done = 'r-1 has already ended (done)';
    expect(endedText(repairJob('r-1', 'done'), repairJob('r-1', 'done'))).toBe(done);
    expect(endedText(repairJob('r-1', 'running'), repairJob('r-1', 'done'))).toBe(done);
    expect(endedText(repairJob('r-1', 'cancelled'), repairJob('r-1', 'cancelled'))).toBe(
      'r-1 has already ended (cancelled)',
    );
  });
});
