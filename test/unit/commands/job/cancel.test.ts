import { expect, it } from 'vitest';
import JobCancel from '../../../../src/commands/job/cancel.js';
import { KvError } from '../../../../src/core/errors.js';
import type { EndedPlan } from '../../../../src/core/metadata/cluster-metadata.js';
import { noPlan, runningPlan } from '../../../support/views/example-plans.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { runCommand } from '../../../support/cli/run-command.js';

it.each([
  ['done', 'p-43 is not running: it is done (n6 joins)', 2],
  ['cancelled', 'p-43 cancelled: n6 joins', undefined],
] as const)(
  'kv job cancel reports the outcome of a plan that ended during the prompt: %s',
  async (end, message, exit) => {
    const ended: EndedPlan = { id: 43, end, epoch: 50, changes: ['n6 joins'] };
    const views = [runningPlan(), { ...noPlan, ended: [ended] }];
    const nodes = {
      describe: async () => DESCRIBE,
      topology: async () => views.shift() ?? noPlan,
      changeTopology: async () => {
        throw new KvError('KV_EPOCH_CHANGED', 'plan 43 is not running');
      },
    };
    const run = await runCommand(JobCancel, ['p-43', '--yes'], { nodes });
    expect(run.stdout + run.stderr).toContain(message);
    expect(run.exit).toBe(exit);
  },
);
