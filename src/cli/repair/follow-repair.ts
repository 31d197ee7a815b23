import type { KvClient } from '../../client/client.js';
import type { NodeEndpoint } from '../../client/cluster/node-calls.js';
import { expected, KvError } from '../../core/errors.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { parseAddress } from '../../host/host-port.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { repairJob } from '../../wording/job-progress.js';
import { EXIT } from '../errors/exit-codes.js';
import { detachedFrom, progressDisplay, showing, type FoundJob } from '../job/found-job.js';
import { isOutage, OUTAGE_MS, pollJob, type JobWatch } from '../job/poll-job.js';
import { missingWarnings, type MissingPart, type Warning } from '../output/envelope.js';
import { adviceLines } from '../output/lines.js';
import { endedText, knownRepair, type FoundRepair } from './known-repairs.js';
import { renderRepairJob } from './render-repair.js';
import { repairsOfAll } from './repairs-of-all.js';

/**
 * Watches a repair until it finishes, printing progress to standard error. Ctrl-C detaches.
 *
 * A repair survives a restart of its node, so this waits for the node to return, even at a new
 * address.
 * @throws KvError KV_UNREACHABLE if the node does not return; Interrupted
 */
export async function followRepair(
  watch: JobWatch,
  members: StatusView,
  found: FoundRepair,
): Promise<RepairJobView> {
  const { command } = watch;
  const { id, node } = found.job;
  let { endpoint, job } = found;
  const isKnown = await pollJob(watch, {
    members,
    begin: () => Promise.resolve(true),
    look: async (client) => {
      const next = await lookAtRepair(client, { endpoint, job });
      if (next !== undefined) ({ endpoint, job } = next);
      return next !== undefined;
    },
    isActive: (hasRecord) => hasRecord && job.state === 'running',
    display: showing(progressDisplay(command), () => ({ progress: repairJob(job), details: job })),
    detached: detachedFrom('the repair', id),
    waiting: () =>
      [
        `${node} is not responding. Waiting for it: repair ${id} will continue, even after a restart.`,
        ...adviceLines([`kv job watch ${id}`], command.noteOptions),
      ].join('\n'),
    back: `${node} is responding again.`,
    failure: (error, wasOutage) => (wasOutage ? lost(job) : error),
  });
  if (isKnown) return job;
  throw new KvError('KV_UNAVAILABLE', `${node} no longer has a record of repair ${id}`, {
    hints: ['kv job list', 'kv repair'],
  });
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

/** Builds the result of a command that has waited for a repair. Only a whole repair exits with 0. */
export function repairOutcome(job: RepairJobView, about: RepairContext): FoundJob {
  const found = repairResult(job, about);
  if (job.state === 'cancelled') return { ...found, exit: EXIT.cancelled };
  return job.partial > 0 ? { ...found, exit: FAILED_EXIT } : found;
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

/**
 * Returns undefined if the repair's node no longer has it.
 * @throws KvError if the node does not respond
 */
async function lookAtRepair(
  client: KvClient,
  { endpoint, job }: FoundRepair,
): Promise<FoundRepair | undefined> {
  const reply = await client.repair(endpoint, { action: 'jobs', job: job.id }).catch(expected);
  if (reply instanceof KvError) {
    if (!isOutage(reply)) throw reply;
  }
  // Another node may have taken over the address.
  else if (reply.node === job.node) return reply.jobs[0] && { endpoint, job: reply.jobs[0] };
  // The node may have a new address.
  const { found } = await repairsOfAll(client, job.id);
  const moved = found.find((one) => one.job.node === job.node);
  if (moved === undefined) throw new KvError('KV_UNREACHABLE', `${job.node} did not respond`);
  return moved;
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
    `${node}, which drives repair ${id}, has not responded for ${OUTAGE_MS / 1000} s; the repair will resume when it is back`,
    { hints: [`kv job watch ${id}`, 'kv status'] },
  );
}
