import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { AskError, NodeReport } from '../../core/views/node-views.js';
import type { Clock } from '../../env/clock.js';
import type { PeerDirectory } from '../services.js';

/** One node's report, or the error from requesting it. */
export type Answer =
  | { readonly report: NodeReport; readonly error: undefined }
  | { readonly report: undefined; readonly error: AskError };

export type Answers = ReadonlyMap<NodeId, Answer>;

/** The longest that an unresponsive node can delay the reports. */
const ASK_MS = 1_000;
/**
 * Watches and commands within this window share one set of reports. It is shorter than a process's
 * startup time, so a command sees the effect of the previous one.
 */
const FRESH_MS = 100;

export interface ClusterReportsOptions {
  readonly clock: Clock;
  readonly peers: PeerDirectory;
  readonly own: () => NodeReport;
}

/**
 * Requests every member's report in parallel, each with a timeout. Callers within `FRESH_MS` share
 * the result.
 */
export class ClusterReports {
  readonly #options: ClusterReportsOptions;
  #running: Promise<Answers> | undefined;
  #startedMs = 0;

  constructor(options: ClusterReportsOptions) {
    this.#options = options;
  }

  /** Returns a report or an error for each id. */
  async ask(ids: readonly NodeId[]): Promise<Answers> {
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#running === undefined || nowMs - this.#startedMs > FRESH_MS) {
      this.#startedMs = nowMs;
      this.#running = this.#askAll(ids);
    }
    return await this.#running;
  }

  async #askAll(ids: readonly NodeId[]): Promise<Answers> {
    // Build the local report only once, because it takes a few milliseconds.
    const own = this.#options.own();
    const answers = await Promise.all(ids.map((id) => this.#askOne(id, own)));
    return new Map(ids.map((id, i) => [id, answers[i] ?? failed(new Error('not queried'))]));
  }

  async #askOne(id: NodeId, own: NodeReport): Promise<Answer> {
    if (id === own.nodeId) return { report: own, error: undefined };
    const link = this.#options.peers.linkTo(id);
    if (link === undefined)
      return { report: undefined, error: { code: 'KV_UNREACHABLE', message: 'no known address' } };
    try {
      const reply = await link.meta({ kind: 'report' }, ASK_MS);
      if (reply.kind !== 'report') throw new Error(`unexpected reply ${reply.kind}`);
      return { report: reply.report, error: undefined };
    } catch (error) {
      return failed(error);
    }
  }
}

function failed(error: unknown): Answer {
  if (error instanceof KvError)
    return { report: undefined, error: { code: error.code, message: error.message } };
  return { report: undefined, error: { code: 'KV_INTERNAL', message: String(error) } };
}
