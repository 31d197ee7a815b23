import { Args } from '@oclif/core';
import { isBackupId } from '../../core/backup/manifest.js';
import { ERRORS, KvError } from '../../core/errors.js';
import { isActive, type JobView } from '../../core/views/job-views.js';
import { jobLine } from '../../wording/job-progress.js';
import type { ClientCommand } from '../client-command.js';
import { EXIT } from '../errors/exit-codes.js';
import { cleanText } from '../output/show-key.js';
import { cleanupDriver } from './cleanup-driver.js';
import {
  unknownJob,
  type FoundJob,
  type JobCall,
  type JobDriver,
  type JobFlags,
  type JobVerb,
} from './found-job.js';
import { throttleLine, throttleOf } from './job-throttle.js';
import { BACKUP_DRIVER, REPAIR_DRIVER, storageDriver } from './node-jobs.js';
import { servePlan } from './plan-verbs.js';
import { RESTART_DRIVER, RESTORE_DRIVER } from './recorded-jobs.js';
import { SNAPSHOT_DRIVER } from './snapshot-driver.js';

/** The job to act on. */
export const JOB_ARG = {
  job: Args.string({
    description: 'job id, as shown by kv job list',
    ignoreStdin: true,
    required: true,
  }),
};

/** An id begins with its kind, except that of a backup, which begins with its date. */
const DRIVERS = new Map([
  ['r', REPAIR_DRIVER],
  ['flush', storageDriver('flush')],
  ['compact', storageDriver('compact')],
  ['verify', storageDriver('verify')],
  ['cleanup', cleanupDriver('cleanup')],
  ['drop', cleanupDriver('drop')],
  ['restart', RESTART_DRIVER],
  ['restore', RESTORE_DRIVER],
  ['snapshot', SNAPSHOT_DRIVER],
]);

/** Applies a verb of `kv job` to any kind of job, and prints the result. @throws KvError */
export async function serveJob(
  command: ClientCommand,
  flags: JobFlags,
  { verb, id }: { readonly verb: JobVerb; readonly id: string },
): Promise<void> {
  const [, prefix = ''] = /^([a-z]+)-./.exec(id) ?? [];
  if (prefix === 'p') {
    await servePlan(command, flags, { verb, id });
    return;
  }
  const driver = isBackupId(id) ? BACKUP_DRIVER : DRIVERS.get(prefix);
  if (driver === undefined) throw unknownJob(id);
  const { progress, throttle, ...found } = await command.withClient(
    flags,
    async (client, signal) => {
      const job = await VERBS[verb](driver, { command, flags, client, signal, id });
      return {
        throttle: verb === 'show' ? await throttleOf(client, job.progress) : undefined,
        ...job,
      };
    },
  );
  await command.print({
    ...found,
    result: { job: id, ...found.result, progress, throttle },
    // Only a watch stands for the job's outcome.
    exit: verb === 'watch' ? (WATCH_EXITS[progress.state] ?? found.exit) : undefined,
    text: (options) =>
      `${cleanText(jobLine(progress))}\n${throttleLine(throttle)}${String(found.text(options))}`,
  });
}

const WATCH_EXITS: Partial<Record<JobView['state'], number>> = {
  cancelled: EXIT.cancelled,
  failed: ERRORS.KV_UNAVAILABLE.exit,
  interrupted: ERRORS.KV_UNAVAILABLE.exit,
};

const VERBS: Readonly<Record<JobVerb, (driver: JobDriver, call: JobCall) => Promise<FoundJob>>> = {
  show: (driver, call) => driver.find(call),
  cancel: (driver, call) => driver.cancel(call),
  pause: (driver, call) => refusePause(driver, call, 'paused'),
  resume: (driver, call) => refusePause(driver, call, 'resumed'),
  watch: (driver, call) => driver.follow(call),
};

async function refusePause(driver: JobDriver, call: JobCall, asked: string): Promise<never> {
  const { progress } = await driver.find(call);
  const { job, kind, state } = progress;
  const isOpen = isActive(progress) || kind === 'restart';
  const why = isOpen ? driver.noPause : `it has ended (${state})`;
  throw new KvError('KV_USAGE', `${job} cannot be ${asked} with kv job: ${why}`, {
    hints: [`kv job show ${job}`],
  });
}
