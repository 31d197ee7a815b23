import { isActive } from '../../core/views/job-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { nodeJobs } from '../../wording/job-progress.js';
import type { Action } from '../state/actions.js';
import { messageOf, withDeadline } from './deadline.js';
import type { JobsResult } from '../state/job-facts.js';
import type { WatchParts } from './watch-parts.js';

/** The nodes' parts in a plan rarely change, and their progress arrives with the ticks. */
const TOPOLOGY_MS = 3000;
const JOBS_MS = 2000;
/** Nodes queried for their jobs per poll. Larger clusters are covered round-robin. */
const NODES_AT_ONCE = 12;
/** A large cluster gets larger batches, so that every node is asked within this many polls. */
const POLLS_PER_PASS = 15;
const RESPONSE_MS = 4000;

type JobWatchParts = WatchParts<'topology' | 'jobs'>;

/**
 * Polls for job details that ticks do not carry, while a view shows them. Polls are throttled, and
 * ticks and keystrokes trigger them instead of a timer.
 */
export class JobWatch {
  readonly #parts: JobWatchParts;
  /** Time and subject of the last request. Undefined forces a new request. */
  #lastTopologyRequest: { readonly atMs: number; readonly about: string } | undefined;
  #jobsRequestedMs: number | undefined;
  #isFetchingTopology = false;
  #isFetchingJobs = false;
  /** The last node queried for their jobs. */
  #turn: string | undefined;
  /** The last error shown. */
  #lastError = '';
  #stopped = false;

  constructor(parts: JobWatchParts) {
    this.#parts = parts;
  }

  /** Fetches any stale data that the current view needs. */
  refresh(): void {
    const state = this.#parts.state();
    const status = state.facts.tick?.status;
    if (this.#stopped || state.frozen !== undefined || status === undefined) return;
    if (this.#parts.target() === undefined) return;
    const { view } = state;
    if ((view === 'jobs' || view === 'ring') && changeOf(status) !== '') {
      this.#refreshTopology(status, state.now.monoMs);
    }
    if (view === 'jobs') this.#refreshJobs(status, state.now.monoMs);
  }

  /** Marks the data as stale, so that the next `refresh()` fetches it. */
  forget(): void {
    this.#lastTopologyRequest = undefined;
    this.#jobsRequestedMs = undefined;
  }

  stop(): void {
    this.#stopped = true;
  }

  #refreshTopology(status: StatusView, nowMs: number): void {
    const about = changeOf(status);
    const lastRequest = this.#lastTopologyRequest;
    if (this.#isFetchingTopology) return;
    if (lastRequest?.about === about && nowMs - lastRequest.atMs < TOPOLOGY_MS) return;
    this.#lastTopologyRequest = { atMs: nowMs, about };
    this.#isFetchingTopology = true;
    void this.#fetchTopology();
  }

  async #fetchTopology(): Promise<void> {
    const { source } = this.#parts;
    try {
      const topology = await withDeadline(
        source.topology(this.#parts.target()),
        RESPONSE_MS,
        'no reply',
      );
      this.#lastError = '';
      this.#dispatch({ type: 'topology', topology });
    } catch (error) {
      this.#showError(`cannot load the plan: ${messageOf(error)}`);
    } finally {
      this.#isFetchingTopology = false;
    }
  }

  #refreshJobs({ nodes }: StatusView, nowMs: number): void {
    const isFresh = this.#jobsRequestedMs !== undefined && nowMs - this.#jobsRequestedMs < JOBS_MS;
    if (this.#isFetchingJobs || isFresh) return;
    this.#jobsRequestedMs = nowMs;
    this.#isFetchingJobs = true;
    void this.#fetchJobs(this.#next(nodes));
  }

  /** Returns the nodes that are known to run a job, and the next batch of all, round-robin. */
  #next(nodes: readonly NodeView[]): readonly NodeView[] {
    const queried = nodes.filter(({ report }) => report !== undefined);
    const from = queried.findIndex(({ name }) => name === this.#turn) + 1;
    const next = [...queried.slice(from), ...queried.slice(0, from)].slice(
      0,
      Math.max(NODES_AT_ONCE, Math.ceil(queried.length / POLLS_PER_PASS)),
    );
    this.#turn = next.at(-1)?.name;
    const { byNode } = this.#parts.state().facts.jobs;
    const running = queried.filter(({ name, report }) => {
      if ((report?.jobs?.rows.length ?? 0) > 0) return true;
      const jobs = byNode.get(name)?.jobs;
      return jobs !== undefined && nodeJobs(jobs).some(isActive);
    });
    return [...new Set([...next, ...running.slice(0, NODES_AT_ONCE)])];
  }

  async #fetchJobs(nodes: readonly NodeView[]): Promise<void> {
    const { source } = this.#parts;
    const results: JobsResult[] = [];
    await eachAtOnce(nodes, VIEW_LIMITS.nodesAtOnce, async (node) => {
      try {
        const jobs = await withDeadline(source.jobs(node), RESPONSE_MS, 'no reply');
        results.push({ node: node.name, jobs, problem: '' });
      } catch (error) {
        results.push({ node: node.name, jobs: undefined, problem: messageOf(error) });
      }
    });
    this.#isFetchingJobs = false;
    this.#dispatch({ type: 'jobs', results });
  }

  /** Shows an error unless it repeats the previous one. */
  #showError(text: string): void {
    if (text !== this.#lastError) this.#dispatch({ type: 'notice', text, bad: true });
    this.#lastError = text;
  }

  #dispatch(action: Action): void {
    if (!this.#stopped) this.#parts.dispatch(action);
  }
}

/**
 * Returns a cache key for the running plan and staged changes, or an empty string if there are
 * none.
 */
function changeOf({ plan, staged }: StatusView): string {
  if (plan === undefined && staged.length === 0) return '';
  const texts = staged.map(({ text }) => text).join();
  return `${plan?.id ?? ''} ${plan?.step ?? ''} ${texts}`;
}
