import type { NodeView } from '../core/views/node-views.js';
import type { StatusView } from '../core/views/status-views.js';
import { VIEW_LIMITS } from '../core/views/view-limits.js';
import { eachAtOnce } from '../stdx/at-once.js';
import type { Action } from './actions.js';
import { messageOf, withDeadline } from './deadline.js';
import type { RepairsAnswer } from './job-facts.js';
import type { SourceNode, TickSource } from './source.js';
import type { State } from './state.js';

/** The nodes' parts in a plan rarely change, and their progress arrives with the ticks. */
const TOPOLOGY_MS = 3000;
const REPAIRS_MS = 2000;
/** Nodes queried for repairs per poll. Larger clusters are covered round-robin. */
const NODES_AT_ONCE = 12;
/** A large cluster gets larger batches, so that every node is asked within this many polls. */
const POLLS_PER_PASS = 15;
const ANSWER_MS = 4000;

export interface JobWatchParts {
  readonly source: Pick<TickSource, 'topology' | 'repairs'>;
  state(): State;
  /** The viewed node. */
  target(): SourceNode | undefined;
  dispatch(action: Action): void;
}

/**
 * Polls for job details that ticks do not carry, while a view shows them. Polls are throttled, and
 * ticks and keystrokes trigger them instead of a timer.
 */
export class JobWatch {
  readonly #parts: JobWatchParts;
  /** Time and subject of the last request. Undefined forces a new request. */
  #topologyAsked: { readonly atMs: number; readonly about: string } | undefined;
  #repairsAskedMs: number | undefined;
  #asksTopology = false;
  #asksRepairs = false;
  /** The last node queried for repairs. */
  #turn: string | undefined;
  /** The last error shown. */
  #told = '';
  #stopped = false;

  constructor(parts: JobWatchParts) {
    this.#parts = parts;
  }

  /** Fetches any stale data that the current view needs. */
  look(): void {
    const state = this.#parts.state();
    const status = state.facts.tick?.status;
    if (this.#stopped || state.frozen !== undefined || status === undefined) return;
    if (this.#parts.target() === undefined) return;
    const { view } = state;
    if ((view === 'jobs' || view === 'ring') && changeOf(status) !== '') {
      this.#lookAtTopology(status, state.now.monoMs);
    }
    if (view === 'jobs') this.#lookAtRepairs(status, state.now.monoMs);
  }

  /** Marks the data as stale, so that the next `look()` fetches it. */
  forget(): void {
    this.#topologyAsked = undefined;
    this.#repairsAskedMs = undefined;
  }

  stop(): void {
    this.#stopped = true;
  }

  #lookAtTopology(status: StatusView, nowMs: number): void {
    const about = changeOf(status);
    const asked = this.#topologyAsked;
    if (this.#asksTopology) return;
    if (asked?.about === about && nowMs - asked.atMs < TOPOLOGY_MS) return;
    this.#topologyAsked = { atMs: nowMs, about };
    this.#asksTopology = true;
    void this.#askTopology();
  }

  async #askTopology(): Promise<void> {
    const { source } = this.#parts;
    try {
      const topology = await withDeadline(
        source.topology(this.#parts.target()),
        ANSWER_MS,
        'no reply',
      );
      this.#told = '';
      this.#dispatch({ type: 'topology', topology });
    } catch (error) {
      this.#tell(`cannot load the plan: ${messageOf(error)}`);
    } finally {
      this.#asksTopology = false;
    }
  }

  #lookAtRepairs({ nodes }: StatusView, nowMs: number): void {
    const isFresh = this.#repairsAskedMs !== undefined && nowMs - this.#repairsAskedMs < REPAIRS_MS;
    if (this.#asksRepairs || isFresh) return;
    this.#repairsAskedMs = nowMs;
    this.#asksRepairs = true;
    void this.#askRepairs(this.#next(nodes));
  }

  /** Returns the nodes that are known to run a repair, and the next batch of all, round-robin. */
  #next(nodes: readonly NodeView[]): readonly NodeView[] {
    const asked = nodes.filter(({ report }) => report !== undefined);
    const from = asked.findIndex(({ name }) => name === this.#turn) + 1;
    const next = [...asked.slice(from), ...asked.slice(0, from)].slice(
      0,
      Math.max(NODES_AT_ONCE, Math.ceil(asked.length / POLLS_PER_PASS)),
    );
    this.#turn = next.at(-1)?.name;
    const { repairs } = this.#parts.state().facts.jobs;
    const running = asked.filter(({ name }) =>
      repairs.get(name)?.jobs.some(({ state }) => state === 'running'),
    );
    return [...new Set([...next, ...running.slice(0, NODES_AT_ONCE)])];
  }

  async #askRepairs(nodes: readonly NodeView[]): Promise<void> {
    const { source } = this.#parts;
    const answers: RepairsAnswer[] = [];
    await eachAtOnce(nodes, VIEW_LIMITS.nodesAtOnce, async (node) => {
      try {
        const jobs = await withDeadline(source.repairs(node), ANSWER_MS, 'no reply');
        answers.push({ node: node.name, jobs, problem: '' });
      } catch (error) {
        answers.push({ node: node.name, jobs: undefined, problem: messageOf(error) });
      }
    });
    this.#asksRepairs = false;
    this.#dispatch({ type: 'repairs', answers });
  }

  /** Shows an error unless it repeats the previous one. */
  #tell(text: string): void {
    if (text !== this.#told) this.#dispatch({ type: 'notice', text, bad: true });
    this.#told = text;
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
