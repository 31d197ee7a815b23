import { VIEW_LIMITS } from '../core/views/view-limits.js';
import type { DescribeRequest, DescribeResponse } from '../generated/kv/v1/admin.js';

/**
 * Remembers the tokens of the latest description. They are most of its size and change only with
 * the epoch, while clients poll it for liveness.
 */
export class KnownTokens {
  #latest: DescribeResponse | undefined;

  /** Requests a description, and restores the tokens that the node left out. */
  async describe(
    fetch: (request: DescribeRequest) => Promise<DescribeResponse>,
  ): Promise<DescribeResponse> {
    const known = this.#latest;
    const request = { knownClusterId: known?.clusterId, knownEpoch: known?.epoch };
    const { tokensOmitted, ...message } = await fetch(request);
    if (tokensOmitted !== true) {
      if (message.nodes.length > VIEW_LIMITS.completeMembers) this.#latest = message;
      return message;
    }
    const before = new Map(known?.nodes.map((node) => [node.nodeId, node]));
    const nodes = message.nodes.map((node) => {
      const { tokens = [], plannedTokens = [] } = before.get(node.nodeId) ?? {};
      return { ...node, tokens, plannedTokens };
    });
    return { ...message, nodes };
  }
}

/** Leaves out the tokens if the caller already has them. */
export function withoutKnownTokens(
  message: DescribeResponse,
  { knownClusterId, knownEpoch }: DescribeRequest,
): DescribeResponse {
  if (knownClusterId !== message.clusterId || knownEpoch !== message.epoch) return message;
  const nodes = message.nodes.map((node) => ({ ...node, tokens: [], plannedTokens: [] }));
  return { ...message, nodes, tokensOmitted: true };
}
