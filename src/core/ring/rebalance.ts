import { memoize } from '../../stdx/memoize.js';
import type { NodeId } from '../metadata/cluster-metadata.js';
import { imbalanceOf, ownershipOf, type NodeOwnership } from './ownership.js';
import type { Replication } from './placement.js';
import { Ring, type RingMember } from './ring.js';
import type { Token } from './token.js';

/** Reassigns a token to another node without changing its position. */
export interface TokenMove {
  readonly token: Token;
  readonly to: NodeId;
}

export interface RebalanceOptions {
  readonly replication: Replication;
  /** The goal for the ratio of a rack's largest share to its mean share. It may be unreachable. */
  readonly target: number;
}

/** Maximum tokens moved, to keep a rebalance a small adjustment. */
const MAX_MOVES = 256;
/** Tokens of the most loaded node that are tried for each move. */
const TRIALS = 24;
/** Total tokens examined, bounded so that the search takes seconds on the largest rings. */
const MAX_WORK = 8_000_000;

/**
 * Chooses a few tokens to reassign from the most to the least loaded nodes within each rack. Tokens
 * keep their positions, so little data moves. The result is deterministic, and empty if the ring is
 * balanced enough or no move helps. It cannot fix the imbalance between racks of different sizes.
 */
export function rebalanceMoves(
  ring: Ring,
  { replication, target }: RebalanceOptions,
): readonly TokenMove[] {
  const moves = new Map<Token, NodeId>();
  const stuck = new Set<string>();
  let current = ring;
  let owners = ownershipOf(current, replication);
  let work = 0;
  while (moves.size < MAX_MOVES && work < MAX_WORK) {
    const rack = unevenest(owners, target, stuck);
    if (rack === undefined) break;
    const tried = triedMoves(rack).map((move) => {
      work += current.size;
      const after = withMoves(current, [move]);
      return { move, after, owners: ownershipOf(after, replication) };
    });
    const before = unevenness(owners);
    const [best] = tried.sort((a, b) => unevenness(a.owners) - unevenness(b.owners));
    if (best === undefined || unevenness(best.owners) >= before) {
      stuck.add(rack.key);
      continue;
    }
    moves.set(best.move.token, best.move.to);
    current = best.after;
    owners = best.owners;
  }
  return [...moves].flatMap(([token, to]) =>
    ring.members.some(({ nodeId, tokens }) => nodeId === to && tokens.includes(token))
      ? []
      : [{ token, to }],
  );
}

/** Returns the ring after the moves. */
export function withMoves(ring: Ring, moves: readonly TokenMove[]): Ring {
  return Ring.of(afterMoves(ring.members, moves));
}

/** Returns the members after the moves. Unaffected members are returned unchanged. */
export function afterMoves<M extends Pick<RingMember, 'nodeId' | 'tokens'>>(
  members: readonly M[],
  moves: readonly TokenMove[],
): readonly M[] {
  return members.map((member) => {
    const { tokens } = tokensAfter(moves)(member);
    return tokens === member.tokens ? member : { ...member, tokens };
  });
}

/** A member's tokens after the moves, and those it loses. Each epoch of a plan needs them. */
export const tokensAfter = memoize((moves: readonly TokenMove[]) => {
  const to = new Map(moves.map((move) => [move.token, move.to]));
  const gains = new Map<string, Token[]>(moves.map((move) => [move.to, []]));
  for (const move of moves) gains.get(move.to)?.push(move.token);
  return memoize(({ nodeId, tokens }: Pick<RingMember, 'nodeId' | 'tokens'>) => {
    const lost = tokens.filter((token) => (to.get(token) ?? nodeId) !== nodeId);
    const given = gains.get(nodeId)?.filter((token) => !tokens.includes(token)) ?? [];
    if (given.length === 0 && lost.length === 0) return { tokens, lost };
    const kept = tokens.filter((token) => !lost.includes(token));
    return { tokens: [...kept, ...given].sort((a, b) => a - b), lost };
  });
});

interface UnevenRack {
  readonly key: string;
  readonly largest: NodeOwnership;
  readonly smallest: NodeOwnership;
}

/**
 * Returns the rack whose most loaded node is furthest above the mean, or undefined if all meet the
 * target.
 */
function unevenest(
  owners: readonly NodeOwnership[],
  target: number,
  stuck: ReadonlySet<string>,
): UnevenRack | undefined {
  const withTokens = owners.filter(({ member }) => member.tokens.length > 0);
  const racks = Map.groupBy(withTokens, ({ member }) => JSON.stringify([member.dc, member.rack]));
  let worst: (UnevenRack & { readonly imbalance: number }) | undefined;
  for (const [key, nodes] of racks) {
    const imbalance = imbalanceOf(nodes.map(({ replicated }) => replicated));
    if (stuck.has(key) || imbalance <= Math.max(target, worst?.imbalance ?? 1)) continue;
    const sorted = [...nodes].sort((a, b) => a.replicated - b.replicated);
    worst = { key, largest: sorted[sorted.length - 1]!, smallest: sorted[0]!, imbalance };
  }
  return worst;
}

/**
 * Returns an evenly spaced sample of the most loaded node's tokens. The node keeps at least one.
 */
function triedMoves({ largest, smallest }: UnevenRack): readonly TokenMove[] {
  const { tokens } = largest.member;
  if (tokens.length < 2) return [];
  const step = Math.max(1, tokens.length / TRIALS);
  const tried = Array.from(
    { length: Math.min(TRIALS, tokens.length) },
    (_, i) => tokens[Math.floor(i * step)]!,
  );
  return tried.map((token) => ({ token, to: smallest.member.nodeId }));
}

/** Returns the sum of squared shares, which is smallest when the shares are equal. */
function unevenness(owners: readonly NodeOwnership[]): number {
  return owners.reduce((sum, { replicated }) => sum + replicated * replicated, 0);
}
