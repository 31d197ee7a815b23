import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import { isErrorCode, KvError } from '../../core/errors.js';
import { explainMissingMethod, waitsForUpgrade } from '../../core/features.js';
import type { BackupAnswer, BackupCall, BackupJobView } from '../../core/views/backup-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { askEach, askNodes, type AskedNode, type NodeAnswers } from '../each-node.js';

const POLL_MS = { first: 25, most: 400 };
const LOST_POLLS = 10;

/** Sends backup calls to one node. */
type AskBackup = (call: BackupCall) => Promise<BackupAnswer>;

function askerOf(client: KvClient, { name, endpoint }: AskedNode): AskBackup {
  return async (call) => {
    try {
      return await client.askNode(endpoint, async (node, ms) => {
        if (node.backup === undefined) throw waitsForUpgrade([name], 'backup');
        return await node.backup(call, ms);
      });
    } catch (error) {
      throw explainMissingMethod(error, name, 'backup');
    }
  };
}

/** Addresses the node that reported the status. @throws KvError */
export async function askViewer(client: KvClient, status: StatusView): Promise<AskBackup> {
  const chosen = { among: status.nodes, name: status.viewedFrom };
  const [ask] = (await askEach(chosen, async (node) => askerOf(client, node))).answers;
  if (ask === undefined) throw new KvError('KV_UNREACHABLE', `${chosen.name} has no valid address`);
  return ask;
}

/** Finds the latest backup that each node drove. @throws KvError */
export function latestJobs(
  client: KvClient,
): Promise<NodeAnswers<{ readonly ask: AskBackup; readonly job: BackupJobView | undefined }>> {
  return askNodes(client, undefined, async (node) => {
    const ask = askerOf(client, node);
    return { ask, job: (await ask({ action: 'status' })).job };
  });
}

interface Following {
  readonly signal: AbortSignal;
  readonly seen?: (job: BackupJobView) => Promise<void>;
}

/** Polls a backup until it ends. @throws KvError KV_ANSWER_LOST if its driver is gone */
export async function followBackup(
  ask: AskBackup,
  started: BackupJobView,
  { signal, seen }: Following,
): Promise<BackupJobView> {
  let job: BackupJobView | undefined = started;
  let waitMs = POLL_MS.first;
  for (let lost = 0; job !== undefined && lost < LOST_POLLS;) {
    if (job.state !== 'running') return job;
    await seen?.(job);
    await sleep(waitMs, undefined, { signal });
    waitMs = Math.min(2 * waitMs, POLL_MS.most);
    try {
      ({ job } = await ask({ action: 'status', id: started.id }));
      lost = 0;
    } catch (error) {
      if (!(error instanceof KvError && error.row.retryable)) throw error;
      lost += 1;
    }
  }
  throw new KvError(
    'KV_ANSWER_LOST',
    `lost contact with ${started.driver}, which drives backup ${started.id}; if that node stopped, the backup was not made`,
    { outcome: 'unknown', hints: ['kv backup status', 'kv status'] },
  );
}

/** @throws KvError why the backup failed, if it did */
export function throwIfFailed({ error }: BackupJobView): void {
  if (error === undefined) return;
  // The endpoint did respond, so advice about endpoints would mislead.
  const code = error.code === 'KV_UNREACHABLE' ? 'KV_UNAVAILABLE' : error.code;
  const hints =
    code === 'KV_PLAN_REFUSED' || code === 'KV_CANCELLED' ? ['kv backup status'] : ['kv status'];
  throw new KvError(
    isErrorCode(code) ? code : 'KV_INTERNAL',
    `no backup was made: ${error.message}`,
    { hints },
  );
}
