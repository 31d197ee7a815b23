import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import {
  type BackupResult,
  type BackupCall,
  type BackupJobView,
  furtherPart,
  type BackupPartView,
} from '../../core/backup/backup-views.js';
import { expected, isErrorCode, KvError } from '../../core/errors.js';
import type { StatusView } from '../../core/views/status-views.js';
import { queryEach, type QueriedNode } from '../each-node.js';
import { detachedFrom, showing } from '../job/found-job.js';
import { isOutage, NO_DISPLAY, pollJob, type JobDisplay, type JobWatch } from '../job/poll-job.js';
import type { MissingPart } from '../output/envelope.js';
import { silentText } from '../repair/known-repairs.js';

const SEARCH_EVERY_MS = 1000;
/** How long a backup may have no driver before a search gives up. */
const TAKEOVER_MS = 90_000;

/** Sends backup calls to one node. */
type SendBackupCall = (call: BackupCall) => Promise<BackupResult>;

function backupCallerOf(client: KvClient, { endpoint }: QueriedNode): SendBackupCall {
  return (call) =>
    client.askNode(endpoint, (node, ms) => {
      return node.backup(call, ms);
    });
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

interface Search {
  readonly status: StatusView;
  readonly missing: readonly MissingPart[];
  readonly found: { readonly job: BackupJobView } | undefined;
  /** A backup that nodes are working on, but that no node which responds drives. */
  readonly undriven: BackupResult['running'];
}

/** Asks two nodes if a backup is running, because each knows the driver. Otherwise it asks all. */
async function search(client: KvClient, id: string | undefined): Promise<Search> {
  const status = await client.status();
  const queryAmong = (among: StatusView['nodes']) =>
    queryEach({ among, name: undefined }, (node) =>
      backupCallerOf(client, node)({ action: 'status', id }),
    );
  const queryOne = async (name: string | undefined) =>
    (await queryAmong(status.nodes.filter((node) => node.name === name))).responses[0];
  const driver = await queryOne((await queryOne(status.viewedFrom))?.running?.driver);
  if (driver?.job?.state === 'running')
    return { status, missing: [], found: { job: driver.job }, undriven: undefined };
  const { responses, missing } = await queryAmong(status.nodes);
  const driven = responses
    .flatMap(({ job }) => (job === undefined ? [] : { job }))
    // A former driver that returns late may not learn that another one has finished its backup.
    .sort((a, b) => a.job.upToMs - b.job.upToMs || Number(!a.job.error) - Number(!b.job.error));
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
    if (performance.now() > endMs) throw notTakenOver(undriven, '; try again');
    await sleep(SEARCH_EVERY_MS, undefined, { signal });
  }
}

/** A backup, and a status that has the address of its driver. */
interface SeenBackup {
  readonly status: StatusView;
  readonly job: BackupJobView;
}

interface FollowOptions {
  readonly display?: JobDisplay<BackupJobView>;
  /** Is sent to each driver, in case the one before it did not get it. */
  readonly action?: 'status' | 'cancel';
}

/** Polls a backup until it ends, through restarts of its driver. @throws KvError KV_ANSWER_LOST */
export async function followBackup(
  watch: JobWatch,
  started: SeenBackup,
  { display = NO_DISPLAY, action = 'status' }: FollowOptions,
): Promise<BackupJobView> {
  let { status, job } = started;
  const { id } = job;
  let next = action;
  // A new driver does not know how far the old one had come.
  const shown = new Map<string, BackupPartView>();
  const furthest = (): BackupJobView => {
    const parts = job.parts.map((part) => furtherPart(shown.get(part.node), part));
    for (const part of parts) shown.set(part.node, part);
    return { ...job, parts };
  };
  const isKnown = await pollJob(watch, {
    members: status,
    begin: () => Promise.resolve(true),
    look: async (client) => {
      const polled = await askDriver(client, { status, job }, { action: next, id });
      next = polled === undefined ? action : 'status';
      const found = polled ?? (await findAgain(client, id));
      if (found !== undefined) ({ status, job } = found);
      return found !== undefined;
    },
    isActive: (isFound) => isFound && job.state === 'running',
    display: showing(display, furthest),
    detached: detachedFrom('the backup', id, action === 'cancel'),
    failure: (error, wasOutage) => (wasOutage ? lostBackup(job) : error),
  });
  if (!isKnown) throw lostBackup(job);
  return job;
}

/** Returns undefined if the driver does not respond, or no longer drives the backup. */
async function askDriver(
  client: KvClient,
  { status, job: { driver } }: SeenBackup,
  call: BackupCall,
): Promise<SeenBackup | undefined> {
  const reply = await queryEach({ among: status.nodes, name: driver }, (node) =>
    backupCallerOf(client, node)(call),
  ).catch(expected);
  if (reply instanceof KvError && !isOutage(reply)) throw reply;
  const job = reply instanceof KvError ? undefined : reply.responses[0]?.job;
  return job && { status, job };
}

/** Returns undefined if no node knows the backup. @throws KvError while one may yet drive it */
async function findAgain(client: KvClient, id: string): Promise<SeenBackup | undefined> {
  const { status, found, missing, undriven } = await search(client, id);
  if (undriven !== undefined) throw notTakenOver(undriven);
  if (found !== undefined) return { status, job: found.job };
  if (missing.length > 0) throw new KvError('KV_UNAVAILABLE', silentText(missing));
  return undefined;
}

function notTakenOver({ id, driver }: NonNullable<Search['undriven']>, advice = ''): KvError {
  return new KvError(
    'KV_UNAVAILABLE',
    `backup ${id} is running, but no node has taken it over from ${driver} yet${advice}`,
    { hints: ['kv status'] },
  );
}

function lostBackup({ id, driver }: BackupJobView): KvError {
  return new KvError(
    'KV_ANSWER_LOST',
    `lost contact with ${driver}, which drove backup ${id}, and found no node that continues it`,
    { outcome: 'unknown', hints: [`kv job show ${id}`, 'kv status'] },
  );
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
