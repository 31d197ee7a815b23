import type { CleanupKind, JobView } from '../core/views/job-views.js';
import type { NodeView } from '../core/views/node-views.js';
import { formatSize } from '../stdx/size.js';
import { namesText } from '../stdx/wording.js';

/** What a cleanup has freed, and what it leaves in the log. */
export interface CleanupOutcome {
  readonly freedBytes: number;
  readonly stayingBytes: number;
  readonly pinnedBytes: number;
  /** The names of the dropped namespaces. */
  readonly namespaces: readonly string[];
}

/** How far a node has come with giving space back. */
export interface CleanupFigures extends CleanupOutcome {
  /** The records leave the index first, and the space returns as the log is collected. */
  readonly step: 'waiting' | 'removing' | 'collecting';
  /** The share of the step that is done, and its time left. */
  readonly stepShare: number;
  readonly leftMs: number | undefined;
  readonly leftBytes: number;
  readonly lacksRoom: boolean;
}

/** Why these jobs take no orders. */
export const CLEANUP_RUNS_ALONE =
  'it only gives space back, yields to clients, and holds up nothing';

const LACKS_ROOM =
  'too little of the reserve is left to go on: delete backups or other files on the disk, or enlarge it';
/** Less garbage is not worth a mention. */
const STAYING_FROM_BYTES = 1024 * 1024;

/** Each of the two steps is half of the job's share. */
export function cleanupJob(kind: CleanupKind, node: string, figures: CleanupFigures): JobView {
  const { step, stepShare, leftMs, freedBytes, leftBytes } = figures;
  const isCollecting = step === 'collecting';
  const perSecond = (left: number): number | undefined =>
    leftMs === undefined || leftMs === 0 ? undefined : (left * 1000) / leftMs;
  const bytesPerSecond = isCollecting ? perSecond(leftBytes) : undefined;
  const follows = step === 'removing' && leftBytes > 0 ? ', in the next step' : '';
  return {
    ...endedCleanup(kind, node),
    state: 'running',
    step,
    share: (stepShare + Number(isCollecting)) / 2,
    done: freedBytes,
    total: freedBytes + leftBytes,
    leftMs,
    sharePerSecond: perSecond((1 - stepShare) / 2),
    bytesPerSecond: bytesPerSecond && Math.round(bytesPerSecond),
    about: `${formatSize(leftBytes)} to free from ${sourceText(kind, figures)}${follows}${stayingText(figures)}`,
    problem: figures.lacksRoom ? LACKS_ROOM : '',
  };
}

/** Without an outcome, the node has had no such job since it started. */
export function endedCleanup(kind: CleanupKind, node: string, outcome?: CleanupOutcome): JobView {
  const { freedBytes = 0 } = outcome ?? {};
  const staying = outcome === undefined ? '' : stayingText(outcome);
  return {
    job: `${kind}-${node}`,
    kind,
    state: 'done',
    step: '',
    share: 1,
    done: freedBytes,
    total: freedBytes,
    unit: 'byte',
    about: staying === '' ? 'nothing left to free' : `freed ${formatSize(freedBytes)}${staying}`,
    node,
    problem: '',
  };
}

/** Sums up the running cleanups of all nodes in one line, if there are any. */
export function cleanupsText(nodes: readonly NodeView[]): string | undefined {
  const jobs = nodes.flatMap(({ report }) => report?.cleanups?.rows ?? []);
  if (jobs.length === 0) return undefined;
  const names = namesText([...new Set(jobs.map(({ node }) => node))], { max: 3, separator: ', ' });
  const steps = [...new Set(jobs.map(({ step }) => step))].join(', ');
  const leftBytes = jobs.reduce((sum, { done, total }) => sum + total - done, 0);
  return `${formatSize(leftBytes)} to free on ${names} (${steps})`;
}

/** The event at the end of a job. */
export function cleanupEnd(kind: CleanupKind, outcome: CleanupOutcome): string {
  const freed = outcome.freedBytes === 0 ? '' : ` and freed ${formatSize(outcome.freedBytes)}`;
  return `removed the records of ${sourceText(kind, outcome)}${freed}${stayingText(outcome)}`;
}

function sourceText(kind: CleanupKind, { namespaces }: CleanupOutcome): string {
  const names = namesText(namespaces, { max: 3, separator: ', ' });
  return kind === 'cleanup' ? 'unowned ranges' : `dropped ${names || 'namespaces'}`;
}

function stayingText({ stayingBytes, pinnedBytes }: CleanupOutcome): string {
  const stays = (bytes: number, why: string): string =>
    bytes < STAYING_FROM_BYTES ? '' : `; ${formatSize(bytes)} stays ${why}`;
  return (
    stays(pinnedBytes, 'while a backup holds it') +
    stays(stayingBytes, 'as garbage until a later collection or kv compact')
  );
}
