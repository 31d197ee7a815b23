import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import {
  type BackupResult,
  type BackupCall,
  type BackupJobView,
  furtherPart,
  type BackupPartView,
} from '../../core/backup/backup-views.js';
import { isErrorCode, KvError } from '../../core/errors.js';
import { explainMissingMethod, waitsForUpgrade } from '../../core/features.js';
import type { StatusView } from '../../core/views/status-views.js';
import { backoffMs } from '../../stdx/backoff.js';
import { queryEach, type QueriedNode } from '../each-node.js';
import type { MissingPart } from '../output/envelope.js';

const POLL_MS = { first: 25, max: 400 };
/** A large cluster's progress is large, and changes only as often as its driver polls. */
const POLL_MS_PER_NODE = 5;
const SEARCH_EVERY_MS = 1000;
/** How long a backup may have no driver, and no node may respond, before a command gives up. */
const TAKEOVER_MS = 90_000;
const OUTAGE_MS = 120_000;

/** Sends backup calls to one node. */
type SendBackupCall = (call: BackupCall) => Promise<BackupResult>;

function backupCallerOf(client: KvClient, { name, endpoint }: QueriedNode): SendBackupCall {
  return async (call) => {
    try {
      return await client.askNode(endpoint, async (node, ms) => {
        if (node.backup === undefined) throw waitsForUpgrade([name], 'backup');
        return await node.backup(call, ms);
      });
    } catch (error) {
      if (error instanceof KvError && error.reason === 'lacks-objects')
        throw waitsForUpgrade([name], 'objects');
      throw explainMissingMethod(error, name, 'backup');
    }
  };
}

/** Addresses the node that reported the status. @throws KvError */
export async function viewerBackupCaller(
  client: KvClient,
  status: StatusView,
): Promise<SendBackupCall> {
  const chosen = { among: status.nodes, name: status.viewedFrom };
  const [call] = (await queryEach(chosen, async (node) => backupCallerOf(client, node))).responses;
  if (call === undefined)
    throw new KvError('KV_UNREACHABLE', `${chosen.name} has no valid address`);
  return call;
}

/** A backup, and the way to the node that drives or drove it. */
interface DrivenBackup {
  readonly call: SendBackupCall;
  readonly job: BackupJobView;
}

interface Search {
  readonly status: StatusView;
  readonly missing: readonly MissingPart[];
  readonly found: DrivenBackup | undefined;
  /** A backup that nodes are working on, but that no node which responds drives. */
  readonly undriven: BackupResult['running'];
}

/** Asks two nodes if a backup is running, because each knows the driver. Otherwise it asks all. */
async function search(client: KvClient, id: string | undefined): Promise<Search> {
  const status = await client.status();
  const queryAmong = (among: StatusView['nodes']) =>
    queryEach({ among, name: undefined }, async (node) => {
      const call = backupCallerOf(client, node);
      return { call, ...(await call({ action: 'status', id })) };
    });
  const queryOne = async (name: string | undefined) =>
    (await queryAmong(status.nodes.filter((node) => node.name === name))).responses[0];
  const driver = await queryOne((await queryOne(status.viewedFrom))?.running?.driver);
  if (driver?.job?.state === 'running')
    return {
      status,
      missing: [],
      found: { call: driver.call, job: driver.job },
      undriven: undefined,
    };
  const { responses, missing } = await queryAmong(status.nodes);
  const driven = responses
    .flatMap(({ call, job }) => (job === undefined ? [] : { call, job }))
    .sort((a, b) => a.job.upToMs - b.job.upToMs);
  const running = driven.find(({ job }) => job.state === 'running');
  const undriven = responses
    .flatMap((response) => response.running ?? [])
    .find((one) => (id ?? one.id) === one.id && !driven.some(({ job }) => job.id === one.id));
  return {
    status,
    missing,
    found: running ?? driven.at(-1),
    undriven: running ? undefined : undriven,
  };
}

/**
 * Finds the running or latest backup, or the one with this id. It waits while a node takes over.
 * @throws KvError
 */
export async function findBackup(
  client: KvClient,
  signal: AbortSignal,
  id?: string,
): Promise<Omit<Search, 'undriven'>> {
  const endMs = performance.now() + TAKEOVER_MS;
  for (;;) {
    const { undriven, ...result } = await search(client, id);
    if (undriven === undefined) return result;
    if (performance.now() > endMs)
      throw new KvError(
        'KV_UNAVAILABLE',
        `backup ${undriven.id} is running, but no node has taken it over from ${undriven.driver} yet; try again`,
        { hints: ['kv status'] },
      );
    await sleep(SEARCH_EVERY_MS, undefined, { signal });
  }
}

interface FollowOptions {
  readonly signal: AbortSignal;
  readonly seen?: (job: BackupJobView) => Promise<void>;
  /** Is sent to each driver, in case the one before it did not get it. */
  readonly action?: 'status' | 'cancel';
}

/** Polls a backup until it ends, through restarts of its driver. @throws KvError KV_ANSWER_LOST */
export async function followBackup(
  client: KvClient,
  started: DrivenBackup,
  { signal, seen, action = 'status' }: FollowOptions,
): Promise<BackupJobView> {
  let { call: send, job } = started;
  let call: BackupCall = { action, id: job.id };
  // A new driver does not know how far the old one had come.
  const shown = new Map<string, BackupPartView>();
  const maxMs = Math.max(POLL_MS.max, job.parts.length * POLL_MS_PER_NODE);
  const polling = { baseMs: POLL_MS.first, maxMs };
  for (let polls = 0; job.state === 'running'; polls++) {
    const parts = job.parts.map((part) => furtherPart(shown.get(part.node), part));
    for (const part of parts) shown.set(part.node, part);
    await seen?.({ ...job, parts });
    if (call.action === 'status') await sleep(backoffMs(polling, polls), undefined, { signal });
    const polled: BackupJobView | undefined = (await send(call).catch(ignoreTransient))?.job;
    call = { action: polled === undefined ? action : 'status', id: job.id };
    ({ call: send, job } =
      polled === undefined ? await findAgain(client, job, signal) : { call: send, job: polled });
  }
  return job;
}

async function findAgain(
  client: KvClient,
  { id, driver }: BackupJobView,
  signal: AbortSignal,
): Promise<DrivenBackup> {
  const endMs = performance.now() + OUTAGE_MS;
  while (performance.now() < endMs) {
    await sleep(SEARCH_EVERY_MS, undefined, { signal });
    const result = await findBackup(client, signal, id).catch(ignoreTransient);
    if (result?.found !== undefined) return result.found;
    if (result?.missing.length === 0) break;
  }
  throw new KvError(
    'KV_ANSWER_LOST',
    `lost contact with ${driver}, which drove backup ${id}, and found no node that continues it`,
    { outcome: 'unknown', hints: [`kv job show ${id}`, 'kv status'] },
  );
}

/** Ignores an error that a restarting node causes. */
function ignoreTransient(error: unknown): undefined {
  if (error instanceof KvError && (error.row.retryable || error.code === 'KV_ANSWER_LOST'))
    return undefined;
  throw error;
}

/** @throws KvError why the backup failed, if it did */
export function throwIfFailed({ error }: BackupJobView): void {
  if (error === undefined) return;
  // The endpoint did respond, so advice about endpoints would mislead.
  const code = error.code === 'KV_UNREACHABLE' ? 'KV_UNAVAILABLE' : error.code;
  const hints =
    code === 'KV_PLAN_REFUSED' || code === 'KV_CANCELLED' ? ['kv job list'] : ['kv status'];
  throw new KvError(
    isErrorCode(code) ? code : 'KV_INTERNAL',
    `no backup was made: ${error.message}`,
    { hints },
  );
}
