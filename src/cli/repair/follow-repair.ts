import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import type { NodeEndpoint } from '../../client/cluster/node-calls.js';
import { KvError } from '../../core/errors.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { parseAddress } from '../../host/host-port.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { repairJob } from '../../wording/job-progress.js';
import type { Printer } from '../base-command.js';
import { Interrupted } from '../errors/exit-codes.js';
import { printProgress, type FoundJob } from '../job/found-job.js';
import { missingWarnings, type MissingPart, type Warning } from '../output/envelope.js';
import { adviceLines } from '../output/lines.js';
import { ReaderGone } from '../output/output.js';
import { Progress } from '../output/progress.js';
import { endedText, knownRepair, type FoundRepair } from './known-repairs.js';
import { renderRepairJob } from './render-repair.js';
import { repairsOfAll } from './repairs-of-all.js';

const POLL_MS = 250;
/**
 * Report an unresponsive node after this long. It is polled less often, and abandoned after
 * `LOST_MS`.
 */
const SILENT_MS = 3_000;
const SILENT_POLL_MS = 1_000;
const LOST_MS = 60_000;

interface RepairWatch {
  readonly client: KvClient;
  readonly progress: Progress;
  readonly signal: AbortSignal;
}

/**
 * Watches a repair until it finishes, printing progress to standard error. Ctrl-C detaches.
 *
 * A repair survives a restart of its node, so this waits for the node to return, even at a new
 * address.
 * @throws KvError KV_UNREACHABLE if the node does not return; Interrupted
 */
export async function followRepair(
  printer: Printer,
  found: FoundRepair,
  { client, signal }: Omit<RepairWatch, 'progress'>,
): Promise<RepairJobView> {
  const progress = new Progress(printer, printer.quiet);
  let last = found;
  try {
    while (last.job.state === 'running') {
      await printProgress(printer, progress, { progress: repairJob(last.job), details: last.job });
      await sleep(POLL_MS, undefined, { signal });
      last =
        (await pollRepair(client, last)) ??
        (await awaitNode(printer, last, { client, progress, signal }));
    }
    return last.job;
  } catch (error) {
    if (!signal.aborted || isUnread(signal)) throw error;
    throw new Interrupted();
  } finally {
    await progress.end();
    if (signal.aborted && !isUnread(signal))
      await printer.note(withWatchAdvice(printer, 'Detached; the repair continues.', found.job.id));
  }
}

type RepairContext = Partial<StatusView> & {
  readonly missing?: readonly MissingPart[];
  readonly hasReported?: Warning | undefined;
};

/**
 * Builds a repair's result. A failed or interrupted repair exits like KV_UNAVAILABLE, unless the
 * caller passes its own warning.
 */
export function repairResult(job: RepairJobView, about: RepairContext): FoundJob {
  const { missing = [], hasReported } = about;
  const progress = repairJob(job);
  return {
    cluster: about.cluster,
    viewedFrom: job.node,
    progress,
    result: { ...job, dryRun: false, progress },
    partial: missing,
    warnings: [
      ...(hasReported === undefined ? [] : [hasReported]),
      ...jobWarnings(job),
      ...missingWarnings(missing),
    ],
    exit: UNDONE.has(job.state) && hasReported === undefined ? FAILED_EXIT : undefined,
    text: (options) => renderRepairJob(job, options),
  };
}

/** Cancels even a finished repair, because its final state may not have been persisted. */
export async function cancelRepair(client: KvClient, id: string): Promise<FoundJob> {
  const all = await repairsOfAll(client, id);
  const { endpoint, job } = knownRepair(all, id);
  const { jobs } = await client.repair(endpoint, { action: 'cancel', job: job.id });
  const after = jobs[0] ?? job;
  const message = endedText(job, after);
  const hasReported = message === '' ? undefined : { code: 'KV_REPAIR_ENDED', message };
  return repairResult(after, { hasReported, ...all.status });
}

/** Polls an unresponsive node long enough for it to restart. @throws KvError KV_UNREACHABLE */
async function awaitNode(
  printer: Printer,
  last: FoundRepair,
  { client, progress, signal }: RepairWatch,
): Promise<FoundRepair> {
  const { id, node } = last.job;
  const sinceMs = performance.now();
  let hasWarned = false;
  for (;;) {
    await sleep(SILENT_POLL_MS, undefined, { signal });
    const next = (await pollRepair(client, last)) ?? (await findInCluster(client, last));
    const silentMs = performance.now() - sinceMs;
    if (next !== undefined && hasWarned) await printer.note(`${node} is responding again.`);
    if (next !== undefined) return next;
    if (silentMs > LOST_MS) throw lost(last.job);
    if (hasWarned || silentMs < SILENT_MS) continue;
    hasWarned = true;
    await progress.end();
    await printer.note(
      withWatchAdvice(
        printer,
        `${node} is not responding. Waiting for it: repair ${id} will continue, even after a restart.`,
        id,
      ),
    );
  }
}

/** Appends the command that reattaches to the repair. */
function withWatchAdvice(printer: Printer, text: string, id: string): string {
  return [text, ...adviceLines([`kv job watch ${id}`], printer.noteOptions)].join('\n');
}

/**
 * Polls the repair. Returns undefined if its node does not respond.
 * @throws KvError KV_UNAVAILABLE if the node no longer has the job
 */
async function pollRepair(
  client: KvClient,
  { endpoint, job }: FoundRepair,
): Promise<FoundRepair | undefined> {
  try {
    const { node, jobs } = await client.repair(endpoint, { action: 'jobs', job: job.id });
    // Another node may have taken over the address.
    if (node !== job.node) return undefined;
    if (jobs[0] !== undefined) return { endpoint, job: jobs[0] };
  } catch (error) {
    if (error instanceof KvError && error.row.retryable) return undefined;
    throw error;
  }
  throw new KvError('KV_UNAVAILABLE', `${job.node} no longer has a record of repair ${job.id}`, {
    hints: ['kv job list', 'kv repair'],
  });
}

/** Finds the repair through the cluster, in case its node has a new address. */
async function findInCluster(
  client: KvClient,
  { job }: FoundRepair,
): Promise<FoundRepair | undefined> {
  try {
    const { found } = await repairsOfAll(client, job.id);
    return found.find((one) => one.job.node === job.node);
  } catch (error) {
    if (error instanceof KvError && error.row.retryable) return undefined;
    throw error;
  }
}

/** Whether the signal aborted because the reader closed standard output. */
function isUnread({ reason }: AbortSignal): boolean {
  return reason instanceof ReaderGone;
}

/** Same as KV_UNAVAILABLE: a retry may succeed. */
const FAILED_EXIT = 75;
const UNDONE: ReadonlySet<RepairJobView['state']> = new Set(['failed', 'interrupted']);

/** Returns a node's client endpoint. @throws KvError KV_UNREACHABLE */
export function endpointOf({
  nodeId,
  name,
  address,
}: Pick<NodeView, 'nodeId' | 'name' | 'address'>): NodeEndpoint {
  const endpoint = parseAddress(address);
  if ('wanted' in endpoint)
    throw new KvError('KV_UNREACHABLE', `${name} has no usable address: ${address}`);
  return { ...endpoint, node: nodeId };
}

function jobWarnings({ state, partial, failed, away, problem }: RepairJobView): readonly Warning[] {
  const names = away.length === 0 ? '' : ` (without ${namesText(away)})`;
  return [
    ...(partial > 0
      ? [
          {
            code: 'KV_REPAIR_PARTIAL',
            message: `${countOf(partial, 'range')} lacked an owner${names}`,
          },
        ]
      : []),
    ...(failed > 0
      ? [{ code: 'KV_REPAIR_FAILED', message: `${countOf(failed, 'range')} failed: ${problem}` }]
      : []),
    ...(state === 'interrupted' ? [{ code: 'KV_REPAIR_INTERRUPTED', message: problem }] : []),
  ];
}

function lost({ id, node }: RepairJobView): KvError {
  return new KvError(
    'KV_UNREACHABLE',
    `${node}, which drives repair ${id}, has not responded for ${LOST_MS / 1000} s; the repair will resume when it is back`,
    { hints: [`kv job watch ${id}`, 'kv status'] },
  );
}
