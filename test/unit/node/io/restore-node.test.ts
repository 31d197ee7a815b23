import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import type { DescribeView } from '../../../../src/core/views/describe-views.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { seedReplies } from '../../../../src/node/io/restore-node.js';
import { viewsIn } from '../../../../src/node/io/seeds.js';
import { LogRecorder } from '../../../../src/sim/recorders.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

const SILENT = new KvError('KV_UNREACHABLE', 'no reply');
const COPYING = new KvError('KV_NOT_READY', 'restoring');

/** Asks the node itself, and a seed whose reply depends on the time. */
async function ask(replyAt: (ms: number) => { error: KvError } | { view: DescribeView }) {
  const [scheduler, log] = [new Scheduler(eachTurn), new LogRecorder()];
  const env = { clock: new SimProcess('n1', scheduler), log: log.logger('n1') };
  const query = async () => [
    { address: 'n1', error: COPYING },
    { address: 'n2', ...replyAt(scheduler.nowMs()) },
  ];
  const views = viewsIn(await scheduler.settle(seedReplies(query, env), 20_000));
  return { views, warnings: log.lines.length };
}

describe('a node that is about to restore', () => {
  it('waits for a seed that restarts', async () => {
    const view = { clusterId: 'restored' } as DescribeView;
    expect((await ask((ms) => (ms < 5_000 ? { error: SILENT } : { view }))).views).toEqual([view]);
  });

  it('goes on as the first, and warns only if a seed stays silent', async () => {
    expect(await ask(() => ({ error: COPYING }))).toEqual({ views: [], warnings: 0 });
    expect(await ask(() => ({ error: SILENT }))).toEqual({ views: [], warnings: 1 });
  });

  it.each(['login-revoked', 'spare-revoked', 'tls-required'] as const)(
    'stops at %s',
    async (reason) => {
      const error = new KvError('KV_FORBIDDEN', 'refused', { reason });
      await expect(ask(() => ({ error }))).rejects.toBe(error);
    },
  );
});
