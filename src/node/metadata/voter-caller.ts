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

/**
 * Sends a request to one voter, which may be this node. Failures are returned as a `silent` result.
 */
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

  /**
   * Votes locally under the same rules as for a peer. A sole voter that restarts must catch up
   * before it commits anything.
   */
  async #voteHere(request: VoteRequest): Promise<MetaReply> {
    const refusal = this.#options.readiness.refusesToVote();
    if (refusal !== undefined) throw refusal;
    return await this.#options.keeper.vote(request);
  }

  /**
   * Sends a voter its missing entries, if they are few and still retained. A voter that is further
   * behind pulls them instead.
   */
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

  /** Describes a failure for the operator: `down 14 s`, `no answer`, or an error code. */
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
    case 'tls-checked':
    case 'ok':
      return { kind: 'silent', reason: `sent an unexpected reply: ${reply.kind}` };
  }
}
