import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { RepairRequestBody, RepairReply } from '../../core/repair/repair-messages.js';

/** A local or remote replica that takes part in a repair. */
export interface RepairPartner {
  readonly name: string;
  /** `here` is the driver itself, and `near` is the same data centre. */
  readonly distance: 'here' | 'near' | 'far';
  /** Set if the partner is in another data centre than the driver, where it can forward records. */
  readonly remote?: { readonly nodeId: NodeId; readonly dc: string } | undefined;
  /** @throws KvError */
  call(request: RepairRequestBody, timeoutMs?: number): Promise<RepairReply>;
}

/**
 * Sends a request and returns the reply.
 * @throws KvError if it fails or the reply has an unexpected kind
 */
export async function callPartner<K extends RepairReply['kind']>(
  partner: RepairPartner,
  request: RepairRequestBody,
  kind: K,
): Promise<Extract<RepairReply, { kind: K }>> {
  const reply = await partner.call(request);
  if (reply.kind !== kind)
    throw new KvError('KV_UNREACHABLE', `${partner.name} replied ${reply.kind}, expected ${kind}`);
  // The cast is safe because `kind` discriminates the union.
  return reply as Extract<RepairReply, { kind: K }>;
}

/**
 * Wraps a partner to report errors that prevent it from taking part, so that the other owners can
 * be repaired without it.
 */
export function notingRefusals(
  partner: RepairPartner,
  note: (refusal: KvError) => void,
): RepairPartner {
  const call = async (request: RepairRequestBody): Promise<RepairReply> => {
    try {
      return await partner.call(request);
    } catch (error) {
      if (error instanceof KvError && isRefusal(error, request)) note(error);
      throw error;
    }
  };
  return { ...partner, call };
}

function isRefusal({ code }: KvError, { kind }: RepairRequestBody): boolean {
  // After `begin`, this code only means that the hash tree is still being built, which is worth
  // waiting for.
  if (code === 'KV_NOT_READY') return kind === 'begin';
  return code === 'KV_STORE_FAILED' || code === 'KV_DISK_FULL';
}
