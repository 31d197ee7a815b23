// The entry point of a worker's other processes; see `RestoreJobs`. It leaves all decisions and all
// output to the first process, and runs until that one ends.
import { on } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { systemEnv } from '../../client/grpc/system-env.js';
import { withBackup, type BackupRequest } from '../../restore/io/open-backup.js';
import { BULK_GROWING_PERCENT, tuneHeap } from '../../server/process/heap.js';
import { connect } from '../connect.js';
import { failureOf } from './job-failure.js';
import { RestoreWriter } from './restore-writer.js';
import { writeShare, type WritePlan } from './write-share.js';

/** The first message to a job. The second is a `WritePlan`. */
export interface JobSetup {
  readonly request: BackupRequest;
  readonly connections: readonly Omit<Parameters<typeof connect>[0], 'onWarning'>[];
  readonly target: readonly string[];
  readonly nowMs: number;
}

tuneHeap(BULK_GROWING_PERCENT);
const messages = on(process, 'message');
process.on('disconnect', () => process.exit());
// The first process may have ended while the modules loaded.
if (!process.connected) process.exit();
// Ctrl-C reaches the whole process group, and the first process reports it.
process.on('SIGINT', () => undefined);

async function receive<T>(): Promise<T> {
  return ((await messages.next()).value as [T])[0];
}

async function run({ request, connections, target, nowMs }: JobSetup): Promise<void> {
  await withBackup(request, async (source) => {
    const onProgress = (): undefined => undefined;
    await source.prepare(target);
    const snapshot = await source.read({ nowMs, onProgress, wait: (ms) => setTimeout(ms) });
    const plan = await receive<WritePlan>();
    const { signal } = new AbortController();
    const env = { clients: connections.map(connect), signal, ...systemEnv() };
    const writer = new RestoreWriter(env, request.share);
    await writeShare({ writer, snapshot, onProgress, ...plan });
  });
}

await run(await receive<JobSetup>()).catch((error: unknown) => process.send?.(failureOf(error)));
