import { expected, KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { LIMITS } from '../../core/limits.js';
import type { AdminCall } from '../../core/messages.js';
import type { Member } from '../../core/metadata/cluster-metadata.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import { joinedView } from '../joined-view.js';
import type { ContextParts, HandleAdminCall } from '../services.js';

/** The result of forwarding an admin call to a specific node. */
export type ForwardResult =
  | { readonly kind: 'response'; readonly response: Uint8Array }
  /** The target node returned an error or was unreachable. */
  | { readonly kind: 'failed'; readonly error: KvError };

/** The local admin handler and the services used to reach peers. */
export interface ForwarderParts extends ContextParts<'ownId' | 'metadata' | 'liveness' | 'peers'> {
  readonly handleAdmin: HandleAdminCall;
}

/**
 * Forwards admin calls to their target node, so a client only needs to reach one node. The target
 * handles the call locally and never forwards it again, which prevents loops.
 */
export class AdminForwarder {
  readonly #parts: ForwarderParts;
  #running = 0;

  constructor(parts: ForwarderParts) {
    this.#parts = parts;
  }

  /**
   * Runs the call on the node with this id or name. Errors on that node are returned, not thrown.
   * @throws KvError KV_USAGE for an unknown member, KV_NOT_READY, KV_OVERLOADED; in each case
   * nothing was sent
   */
  async forward(node: string, call: AdminCall, remainingMs: number): Promise<ForwardResult> {
    const member = this.#findMember(node);
    if (this.#running >= LIMITS.adminForwards)
      throw new KvError('KV_OVERLOADED', 'the node is forwarding too many admin calls');
    this.#running += 1;
    try {
      if (member.nodeId === this.#parts.ownId)
        return { kind: 'response', response: await this.#parts.handleAdmin(call, remainingMs) };
      return await this.#send(member, call, remainingMs);
    } catch (error) {
      return { kind: 'failed', error: expected(error) };
    } finally {
      this.#running -= 1;
    }
  }

  async #send(
    { nodeId, name }: Member,
    call: AdminCall,
    remainingMs: number,
  ): Promise<ForwardResult> {
    const link = this.#parts.peers.linkTo(nodeId);
    if (link === undefined) throw new KvError('KV_UNREACHABLE', `${name} has no known address`);
    try {
      // A probe fails faster than a call, and leaves no doubt whether the call ran.
      if (this.#parts.liveness.stateOf(nodeId) === 'down' || link.remote() === undefined)
        await link.control({ kind: 'probe' }, GOSSIP_LIMITS.probeMs);
      const reply = await link.meta({ kind: 'admin', call }, remainingMs);
      if (reply.kind === 'admin') return { kind: 'response', response: reply.response };
      throw new KvError('KV_INTERNAL', `${name} sent an unexpected reply: ${reply.kind}`);
    } catch (error) {
      throw error instanceof KvError ? this.#addNodeName(error, { nodeId, name }) : error;
    }
  }

  /** Adds the node's name to errors that contain only its address. */
  #addNodeName(error: KvError, { nodeId, name }: Pick<Member, 'nodeId' | 'name'>): KvError {
    const { code, message, outcome } = error;
    if (code === 'KV_ANSWER_LOST')
      return new KvError(code, `${name}: ${message}`, { outcome, cause: error });
    if (code !== 'KV_UNREACHABLE') return error;
    const isDown = this.#parts.liveness.stateOf(nodeId) === 'down';
    const what = isDown ? 'is down' : 'did not respond';
    return new KvError(code, `${name} ${what} (${message})`, {
      hints: ['kv status'],
      cause: error,
    });
  }

  #findMember(node: string): Member {
    const { metadata } = joinedView(this.#parts.metadata);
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
