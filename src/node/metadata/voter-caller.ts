import { expected, type KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { MetaReply } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { VoteRequest } from '../../core/metadata/voter.js';
import type { PeerLink } from '../../env/transport.js';
import { formatDuration } from '../../stdx/duration.js';
import type { ContextParts, Readiness } from '../services.js';
import type { LogReplica } from './log-replica.js';
import type { VoterReply } from './proposer.js';

export interface VoterCallerOptions extends ContextParts<'liveness' | 'peers'> {
  readonly self: NodeId;
  readonly logReplica: LogReplica;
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

  async call(voter: NodeId, request: VoteRequest, timeoutMs: number): Promise<VoterReply> {
    const { self, logReplica, peers } = this.#options;
    try {
      if (voter === self) return toVoterReply(await this.#voteHere(request));
      const link = peers.linkTo(voter);
      if (link === undefined) return { kind: 'silent', reason: 'address unknown' };
      const message = { ...request, history: logReplica.history() };
      const reply = await link.meta(message, timeoutMs);
      const lacks = reply.kind === 'behind' && reply.epoch + 1 < request.epoch;
      if (!lacks || !(await this.#catchUp(link, reply.epoch, request.epoch)))
        return toVoterReply(reply);
      return toVoterReply(await link.meta(message, timeoutMs));
    } catch (error) {
      return { kind: 'silent', reason: this.#describeFailure(voter, expected(error)) };
    }
  }

  /**
   * Votes locally under the same rules as for a peer. A sole voter that restarts must catch up
   * before it commits anything.
   */
  async #voteHere(request: VoteRequest): Promise<MetaReply> {
    const refusal = this.#options.readiness.refusesToVote();
    if (refusal !== undefined) throw refusal;
    return await this.#options.logReplica.vote(request);
  }

  /**
   * Sends a voter its missing entries, if they are few and still retained. A voter that is further
   * behind pulls them instead.
   */
  async #catchUp(link: PeerLink, applied: number, wanted: number): Promise<boolean> {
    if (wanted - applied > LIMITS.metadataPullEntries) return false;
    for (let epoch = applied + 1; epoch < wanted; epoch++) {
      const entry = this.#options.logReplica.entryAt(epoch);
      if (entry === undefined) return false;
      const history = this.#options.logReplica.history();
      const reply = await link.meta({ kind: 'learn', entry, history }, LIMITS.metadataLearnMs);
      if (reply.kind !== 'ok') return false;
    }
    return true;
  }

  /** Describes a failure for the operator: `down 14 s`, `no answer`, or an error code. */
  #describeFailure(voter: NodeId, error: KvError): string {
    const liveness = this.#options.liveness.livenessOf(voter);
    if (liveness?.liveness === 'down') return `down ${formatDuration(liveness.forMs)}`;
    const isSilent = error.code === 'KV_UNREACHABLE' || error.code.endsWith('_TIMEOUT');
    return isSilent ? 'no answer' : error.code;
  }
}

function toVoterReply(reply: MetaReply): VoterReply {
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
    case 'hot-counts':
    case 'latency':
    case 'ok':
      return { kind: 'silent', reason: `sent an unexpected reply: ${reply.kind}` };
  }
}
