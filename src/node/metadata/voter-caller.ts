import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { MetaReply } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { VoteRequest } from '../../core/metadata/voter.js';
import type { PeerLink } from '../../env/transport.js';
import { formatDuration } from '../../stdx/duration.js';
import type { LivenessService, PeerDirectory, Readiness } from '../services.js';
import type { LogReplica } from './log-replica.js';
import type { VoterAnswer } from './proposer.js';

export interface VoterCallerOptions {
  readonly self: NodeId;
  readonly keeper: LogReplica;
  readonly directory: PeerDirectory;
  readonly liveness: LivenessService;
  readonly readiness: Pick<Readiness, 'refusesToVote'>;
}

/** Asks one voter, this node included, and always comes back with an answer: silence is one. */
export class VoterCaller {
  readonly #options: VoterCallerOptions;

  constructor(options: VoterCallerOptions) {
    this.#options = options;
  }

  async ask(voter: NodeId, request: VoteRequest, timeoutMs: number): Promise<VoterAnswer> {
    const { self, keeper, directory } = this.#options;
    try {
      if (voter === self) return asAnswer(await this.#voteHere(request));
      const link = directory.linkTo(voter);
      if (link === undefined) return { kind: 'silent', reason: 'address unknown' };
      const asked = { ...request, history: keeper.history() };
      const reply = await link.meta(asked, timeoutMs);
      const lacks = reply.kind === 'behind' && reply.epoch + 1 < request.epoch;
      if (!lacks || !(await this.#bringUp(link, reply.epoch, request.epoch)))
        return asAnswer(reply);
      return asAnswer(await link.meta(asked, timeoutMs));
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return { kind: 'silent', reason: this.#reason(voter, error) };
    }
  }

  /** The own vote is like any other: a sole voter that comes back must not decide before it hears what it has missed. */
  async #voteHere(request: VoteRequest): Promise<MetaReply> {
    const refusal = this.#options.readiness.refusesToVote();
    if (refusal !== undefined) throw refusal;
    return await this.#options.keeper.vote(request);
  }

  /** Sends a voter the entries that it lacks, if they are few enough to be kept; one further behind pulls by itself. */
  async #bringUp(link: PeerLink, applied: number, wanted: number): Promise<boolean> {
    if (wanted - applied > LIMITS.metadataPullEntries) return false;
    for (let epoch = applied + 1; epoch < wanted; epoch++) {
      const entry = this.#options.keeper.entryAt(epoch);
      if (entry === undefined) return false;
      const history = this.#options.keeper.history();
      const reply = await link.meta({ kind: 'learn', entry, history }, LIMITS.metadataLearnMs);
      if (reply.kind !== 'ok') return false;
    }
    return true;
  }

  /** As an operator reads it: `down 14 s`, `no answer`, or the code of a refusal. */
  #reason(voter: NodeId, error: KvError): string {
    const sighting = this.#options.liveness.sightingOf(voter);
    if (sighting?.liveness === 'down') return `down ${formatDuration(sighting.forMs)}`;
    const unheard = error.code === 'KV_UNREACHABLE' || error.code.endsWith('_TIMEOUT');
    return unheard ? 'no answer' : error.code;
  }
}

function asAnswer(reply: MetaReply): VoterAnswer {
  switch (reply.kind) {
    case 'promised':
    case 'accepted':
    case 'rejected':
    case 'behind':
    case 'decided':
      return reply;
    case 'log':
    case 'joined':
    case 'report':
    case 'admin':
    case 'ok':
      return { kind: 'silent', reason: `an answer out of place: ${reply.kind}` };
  }
}
