import { expected, KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE, namespaceNamed } from '../../core/metadata/namespaces.js';
import {
  isLockName,
  packLease,
  restartRecordOf,
  type Lease,
  type RestartRecord,
} from '../../core/metadata/restart-lease.js';
import type { NamespaceChange, NamespaceView } from '../../core/views/namespace-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import { formatDuration } from '../../stdx/duration.js';
import type { RingResponses } from '../ring/ring-snapshot.js';
import { stepsOf, stepText, type StepUnit } from './restart-steps.js';
import { takeSurvey, waitFor, type Survey, type SurveyParts } from './survey.js';

/** A lease outlasts the command's timeout by this much. */
const MARGIN_MS = 30_000;
/** The error of a boot time, which comes from one node's clock and another's uptime. */
export const BOOT_ERROR_MS = 1_500;

/** A run that has not finished. Times are those of the cluster. */
export interface RunRecord extends RestartRecord {
  readonly namespace: NamespaceView;
  /** Not positive once the lease has ended. */
  readonly leftMs: number;
  readonly step: readonly NodeView[];
}

export interface LockParts extends SurveyParts {
  readonly by: StepUnit;
  readonly takeOver: boolean;
  /** Names of nodes or hosts to leave out. */
  readonly skip: readonly string[];
  /** Names this process, and tells it from an earlier one of the same name. */
  readonly holder: string;
  readonly nonce: string;
  /** Whether the process of another holder is known to have ended. */
  readonly hasEnded: (holder: string) => boolean;
  /** Returns the process id of another holder's command, if that still runs on this machine. */
  readonly commandOf: (holder: string) => number | undefined;
}

/** Returns the unfinished runs, oldest first. A lock from a backup says nothing about this cluster. */
export function runsIn({ namespaces, described, status }: RingResponses): readonly RunRecord[] {
  return namespaces.namespaces.flatMap((namespace) => {
    const run = restartRecordOf(namespace);
    if (run === undefined || namespace.restore !== undefined) return [];
    const { by, sinceMs, endMs, position } = run;
    const leftMs = endMs === 0 ? 0 : sinceMs + endMs - status.atMs;
    const id = described.nodes[position - 1]?.nodeId;
    const step = stepsOf(status.nodes, by).find((one) => one.some(({ nodeId }) => nodeId === id));
    return { namespace, leftMs, step: step ?? [], ...run };
  });
}

/** Returns the nodes that another run may stop at any moment. */
export function claimedNodes(survey: Survey, ownLock?: string): ReadonlySet<NodeId> {
  const others = runsIn(survey).filter((run) => run.namespace.name !== ownLock);
  return new Set(others.flatMap((run) => claimOf(run, survey).map(({ nodeId }) => nodeId)));
}

/** A stopped run gives up each node that restarts. In a repeated step, boot times cannot show that. */
function claimOf({ leftMs, phase, step, sinceMs }: RunRecord, survey: Survey): readonly NodeView[] {
  if (leftMs <= 0 || phase === 'succeeded') return [];
  return phase === 'failed' ? step.filter((node) => bootedAtMs(survey, node) <= sinceMs) : step;
}

/** Returns when a node's process started, or 0 if it did not respond. */
export function bootedAtMs({ status }: Survey, { report }: NodeView): number {
  return report === undefined ? 0 : status.atMs - report.uptimeMs;
}

/** Returns a start time for a new run that is later than every boot so far. */
export function startTimeMs(survey: Survey): number {
  const boots = survey.status.nodes.map((node) => bootedAtMs(survey, node) + BOOT_ERROR_MS);
  return Math.ceil(Math.max(survey.status.atMs, ...boots));
}

/** @throws KvError KV_RESTART_REFUSED if another run, or its command, may still stop a node */
export function refuseLiveRun(survey: Survey, parts: LockParts): void {
  const { takeOver, hasEnded, skip } = parts;
  for (const run of takeOver ? [] : runsIn(survey)) {
    const { by, sinceMs, holder, leftMs, step, phase } = run;
    const takesStep =
      by === parts.by &&
      step.some(({ name, host }) => !skip.includes(name) && !skip.includes(host));
    const mayStop = step.some((node) => node.report && bootedAtMs(survey, node) <= sinceMs);
    const isStopped = phase !== 'running';
    const isClear = isStopped
      ? takesStep || claimOf(run, survey).length === 0
      : hasEnded(holder) && !mayStop;
    const at = step.length === 0 ? '' : ` at ${stepText(step, by)}`;
    // Nothing ends the command of a killed run, so it can outlast the lease.
    const pid = leftMs <= 0 || hasEnded(holder) ? parts.commandOf(holder) : undefined;
    if (pid !== undefined)
      throw new KvError(
        'KV_RESTART_REFUSED',
        `the command of an earlier restart${at} is still running as process ${pid}: wait for it, or end it`,
      );
    if (leftMs <= 0 || isClear) continue;
    const what =
      isStopped || hasEnded(holder)
        ? `an earlier restart was ${isStopped ? 'stopped' : 'killed'}${at}, and its command may still run`
        : `another restart (${holder}) is in progress${at}`;
    const message = `${what}: wait, or take over if it has ended; its lock expires in ${formatDuration(leftMs)}`;
    throw new KvError('KV_RESTART_REFUSED', message, { hints: ['--take-over'] });
  }
}

/** Lets one run at a time stop nodes, and records its progress for the next. */
export class RestartLock {
  readonly name: string;
  readonly #parts: LockParts;
  readonly #sinceMs: number;

  constructor(parts: LockParts, sinceMs: number) {
    this.#parts = parts;
    this.#sinceMs = sinceMs;
    this.name = `kv-restart.${parts.by}.${sinceMs}.${parts.holder}.${parts.nonce}`;
  }

  /**
   * Creates the lock, and drops those that `before` shows. Of two new locks, the first in the log
   * wins. The holder of a dropped lock cannot claim another step.
   * @throws KvError KV_RESTART_REFUSED
   */
  async acquire(before: Survey): Promise<void> {
    const { name } = this;
    const known = before.namespaces.namespaces;
    const { replication, defaultLevel } = namespaceNamed(known, DEFAULT_NAMESPACE.name);
    const defaultTtlMs = this.#state(before, runsIn(before).at(-1)?.step ?? []);
    const namespace = { name, mode: 'lww', replication, defaultLevel, defaultTtlMs } as const;
    await waitFor(this.#parts, async () => {
      await this.#change({ action: 'create', namespace });
      const { namespaces, isConfirmed } = await takeSurvey(this.#parts.cluster);
      if (!isConfirmed) return 'the voters have no majority';
      const locks = namespaces.namespaces.filter((one) => isLockName(one.name));
      for (const lock of locks) {
        if (lock.name === name) return lock;
        const old = known.find(({ id }) => id === lock.id);
        if (old === undefined || old.defaultTtlMs !== lock.defaultTtlMs) break;
        const dropped = await this.#change({ action: 'drop', name: lock.name });
        // Its holder has woken up and claimed a step.
        if (dropped !== undefined && dropped.defaultTtlMs !== old.defaultTtlMs) break;
      }
      await this.drop();
      throw new KvError('KV_RESTART_REFUSED', 'another restart has just begun: let it finish');
    });
  }

  /** Records the current step, or none, with a lease that outlasts its command. @throws KvError */
  async claim(survey: Survey, step: readonly NodeView[]): Promise<void> {
    if ((await this.#store(this.#state(survey, step))) === undefined) throw takenOver();
  }

  /** Renews the lease if it ends soon. With `isIdle`, gives up the step. @throws KvError */
  async keep(survey: Survey, isIdle = false): Promise<void> {
    if (!survey.isConfirmed) return;
    const own = runsIn(survey).find(({ namespace }) => namespace.name === this.name);
    if (own === undefined) throw takenOver();
    if (own.leftMs < MARGIN_MS || (isIdle && own.step.length > 0))
      await this.claim(survey, isIdle ? [] : own.step);
  }

  /** Keeps the progress for the next run. @throws KvError */
  async release(lease: Lease): Promise<void> {
    await this.#store(packLease(lease));
  }

  /** @throws KvError */
  async drop(): Promise<void> {
    await this.#change({ action: 'drop', name: this.name });
  }

  #state({ described, status }: Survey, step: readonly NodeView[]): number {
    const position = described.nodes.findIndex(({ nodeId }) => nodeId === step[0]?.nodeId) + 1;
    const endMs = status.atMs - this.#sinceMs + this.#parts.timeoutMs + MARGIN_MS;
    return packLease({ endMs, phase: 'running', position });
  }

  #store(defaultTtlMs: number): Promise<NamespaceView | undefined> {
    const { name } = this;
    return this.#change({ action: 'alter', name, defaultTtlMs, defaultLevel: undefined });
  }

  /** Returns undefined if the namespace already exists, or is already gone. */
  async #change(change: NamespaceChange): Promise<NamespaceView | undefined> {
    const result = await this.#parts.cluster
      .use((client) => client.askAny((node, ms) => node.changeNamespace(change, ms)))
      .catch(expected);
    if (!(result instanceof KvError)) return result.namespace;
    if (['KV_NAMESPACE_EXISTS', 'KV_NAMESPACE_UNKNOWN'].includes(result.code)) return undefined;
    throw result;
  }
}

function takenOver(): KvError {
  return new KvError('KV_RESTART_REFUSED', 'the lock is gone: another restart has taken over');
}
