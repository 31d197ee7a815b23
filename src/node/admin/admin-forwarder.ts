import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { LIMITS } from '../../core/limits.js';
import { ADMIN_CALLS_SINCE, type AdminCall, type Hello } from '../../core/messages.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import type { PeerLink } from '../../env/transport.js';
import type {
  AnswerAdminCall,
  LivenessService,
  MetadataService,
  PeerDirectory,
} from '../services.js';

/** What became of a call that was meant for a certain node. */
export type Forwarded =
  | { readonly kind: 'response'; readonly response: Uint8Array }
  /** That node failed the call, or was not reached. */
  | { readonly kind: 'failed'; readonly error: KvError }
  /** That node runs a release that does not take forwarded calls; nothing was sent. */
  | { readonly kind: 'too-old'; readonly node: string };

/** Who answers, and the other nodes. */
export interface ForwarderParts {
  readonly ownId: NodeId;
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  readonly peers: PeerDirectory;
  readonly answerAdmin: AnswerAdminCall;
}

/**
 * Passes admin calls of clients to the node that they are meant for, so that a client needs to reach only one node. The other node
 * answers by itself and never passes a call on, so no call can go in circles.
 */
export class AdminForwarder {
  readonly #parts: ForwarderParts;
  #running = 0;

  constructor(parts: ForwarderParts) {
    this.#parts = parts;
  }

  /**
   * Has the node with this id or name answer. What goes wrong there is part of the result.
   * @throws KvError KV_USAGE when no member has that name, KV_NOT_READY, KV_OVERLOADED: nothing was sent
   */
  async forward(node: string, call: AdminCall, remainingMs: number): Promise<Forwarded> {
    const member = this.#memberCalled(node);
    if (this.#running >= LIMITS.adminForwards)
      throw new KvError('KV_OVERLOADED', 'the node forwards no more admin calls at once');
    this.#running += 1;
    try {
      if (member.nodeId === this.#parts.ownId)
        return { kind: 'response', response: await this.#parts.answerAdmin(call, remainingMs) };
      return await this.#ask(member, call, remainingMs);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return { kind: 'failed', error };
    } finally {
      this.#running -= 1;
    }
  }

  async #ask({ nodeId, name }: Member, call: AdminCall, remainingMs: number): Promise<Forwarded> {
    const link = this.#parts.peers.linkTo(nodeId);
    if (link === undefined) throw new KvError('KV_UNREACHABLE', `${name} has no known address`);
    try {
      // A node that is down may be another release when it is back, and a probe fails sooner than a call.
      const isDown = this.#parts.liveness.stateOf(nodeId) === 'down';
      const { wireMax } = (isDown ? undefined : link.remote()) ?? (await helloOf(link));
      if (wireMax < ADMIN_CALLS_SINCE) return { kind: 'too-old', node: name };
      const reply = await link.meta({ kind: 'admin', call }, remainingMs);
      if (reply.kind === 'admin') return { kind: 'response', response: reply.response };
      throw new KvError('KV_INTERNAL', `${name} gave an answer out of place: ${reply.kind}`);
    } catch (error) {
      throw error instanceof KvError ? this.#named(error, { nodeId, name }) : error;
    }
  }

  /** Names the node in errors that only tell its address. */
  #named(error: KvError, { nodeId, name }: Pick<Member, 'nodeId' | 'name'>): KvError {
    const { code, message, outcome } = error;
    if (code === 'KV_ANSWER_LOST')
      return new KvError(code, `${name}: ${message}`, { outcome, cause: error });
    if (code !== 'KV_UNREACHABLE') return error;
    const isDown = this.#parts.liveness.stateOf(nodeId) === 'down';
    const what = isDown ? 'is down' : 'did not answer';
    return new KvError(code, `${name} ${what} (${message})`, {
      hints: ['kv status'],
      cause: error,
    });
  }

  #memberCalled(node: string): Member {
    const metadata = this.#parts.metadata.current()?.metadata;
    if (metadata === undefined)
      throw new KvError('KV_NOT_READY', 'the node has not entered its cluster yet');
    const present = metadata.members.filter(({ state }) => state !== 'removed');
    const found =
      present.find(({ nodeId }) => nodeId === node) ?? present.find(({ name }) => name === node);
    if (found !== undefined) return found;
    throw unknownNode(
      node,
      present.map(({ name }) => name),
    );
  }
}

/** What a peer says of itself that was not met yet. @throws KvError when it is not reached */
async function helloOf(link: PeerLink): Promise<Hello> {
  await link.control({ kind: 'probe' }, GOSSIP_LIMITS.probeMs);
  const hello = link.remote();
  if (hello !== undefined) return hello;
  throw new KvError('KV_UNREACHABLE', `${link.address.host}:${link.address.port}: no hello came`);
}
