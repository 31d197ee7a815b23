import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import type { NodeEndpoint } from '../../client/cluster/node-calls.js';
import { KvError } from '../../core/errors.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { parseAddress } from '../../host/host-port.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { ClientCommand } from '../client-command.js';
import { Interrupted } from '../errors/exit-codes.js';
import { missingWarnings, type MissingPart, type Warning } from '../output/envelope.js';
import { adviceLines } from '../output/lines.js';
import { ReaderGone } from '../output/output.js';
import { Progress } from '../sim/progress.js';
import type { FoundRepair } from './known-repairs.js';
import { renderRepairJob, repairProgress } from './render-repair.js';
import { repairsOfAll, type FoundRepairs } from './repairs-of-all.js';

const POLL_MS = 250;
/**
 * Report an unresponsive node after this long. It is polled less often, and abandoned after
 * `LOST_MS`.
 */
const SILENT_MS = 3_000;
const SILENT_POLL_MS = 1_000;
const LOST_MS = 60_000;

/** A command that acts on repair jobs. One node drives each job. */
export abstract class RepairCommand extends ClientCommand {
  /** Fetches one repair or all repairs from every node, newest first. */
  protected async repairs(client: KvClient, id: string | undefined): Promise<FoundRepairs> {
    return await repairsOfAll(client, id);
  }

  /**
   * Watches a repair until it finishes, printing progress to standard error. Ctrl-C detaches.
   *
   * A repair survives a restart of its node, so this waits for the node to return, even at a new
   * address.
   * @throws KvError KV_UNREACHABLE if the node does not return; Interrupted
   */
  protected async follow(
    client: KvClient,
    found: FoundRepair,
    signal: AbortSignal,
  ): Promise<RepairJobView> {
    const progress = new Progress(process.stderr, () => performance.now(), this.#notes);
    let last = found;
    try {
      while (last.job.state === 'running') {
        await this.#seen(last.job, progress);
        await sleep(POLL_MS, undefined, { signal });
        last =
          (await this.#poll(client, last)) ??
          (await this.#await(client, last, { progress, signal }));
      }
      return last.job;
    } catch (error) {
      if (!signal.aborted || isUnread(signal)) throw error;
      throw new Interrupted();
    } finally {
      await progress.end();
      if (signal.aborted && !isUnread(signal))
        await this.note(this.#withWatch('Detached; the repair continues.', found.job.id));
    }
  }

  /**
   * Prints a repair's result. A failed or interrupted repair exits like KV_UNAVAILABLE, unless the
   * caller passes its own warning.
   */
  protected async printJob(
    job: RepairJobView,
    about: Partial<StatusView> & { readonly missing?: readonly MissingPart[] },
    hasReported?: Warning,
  ): Promise<void> {
    const { missing = [] } = about;
    await this.print({
      cluster: about.cluster,
      viewedFrom: job.node,
      result: { ...job, dryRun: false },
      partial: missing,
      warnings: [
        ...(hasReported === undefined ? [] : [hasReported]),
        ...jobWarnings(job),
        ...missingWarnings(missing),
      ],
      exit: UNDONE.has(job.state) && hasReported === undefined ? FAILED_EXIT : undefined,
      text: (options) => renderRepairJob(job, options),
    });
  }

  readonly #notes = async (text: string): Promise<void> => {
    await this.output.note(text);
  };

  async #seen(job: RepairJobView, progress: Progress): Promise<void> {
    if (this.format === 'ndjson')
      await this.output.data(`${JSON.stringify({ event: 'progress', ...job })}\n`);
    else if (!this.quiet) await progress.print(() => repairProgress(job));
  }

  /** Polls an unresponsive node long enough for it to restart. @throws KvError KV_UNREACHABLE */
  async #await(
    client: KvClient,
    last: FoundRepair,
    { progress, signal }: { readonly progress: Progress; readonly signal: AbortSignal },
  ): Promise<FoundRepair> {
    const { id, node } = last.job;
    const sinceMs = performance.now();
    let hasWarned = false;
    for (;;) {
      await sleep(SILENT_POLL_MS, undefined, { signal });
      const next = (await this.#poll(client, last)) ?? (await this.#findInCluster(client, last));
      const silentMs = performance.now() - sinceMs;
      if (next !== undefined && hasWarned) await this.note(`${node} is responding again.`);
      if (next !== undefined) return next;
      if (silentMs > LOST_MS) throw lost(last.job);
      if (hasWarned || silentMs < SILENT_MS) continue;
      hasWarned = true;
      await progress.end();
      await this.note(
        this.#withWatch(
          `${node} is not responding. Waiting for it: repair ${id} will continue, even after a restart.`,
          id,
        ),
      );
    }
  }

  /** Appends the command that reattaches to the repair. */
  #withWatch(text: string, id: string): string {
    return [text, ...adviceLines([`kv repair watch ${id}`], this.noteOptions)].join('\n');
  }

  /**
   * Polls the repair. Returns undefined if its node does not respond.
   * @throws KvError KV_UNAVAILABLE if the node no longer has the job
   */
  async #poll(client: KvClient, { endpoint, job }: FoundRepair): Promise<FoundRepair | undefined> {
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
      hints: ['kv repair list', 'kv repair'],
    });
  }

  /** Finds the repair through the cluster, in case its node has a new address. */
  async #findInCluster(client: KvClient, { job }: FoundRepair): Promise<FoundRepair | undefined> {
    try {
      const { found } = await this.repairs(client, job.id);
      return found.find((one) => one.job.node === job.node);
    } catch (error) {
      if (error instanceof KvError && error.row.retryable) return undefined;
      throw error;
    }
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
    { hints: [`kv repair watch ${id}`, 'kv status'] },
  );
}
