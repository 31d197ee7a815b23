import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { pause } from '../../env/pause.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import type { ContextParts, LivenessService, PeerDirectory } from '../services.js';
import type { Gossiper } from './gossiper.js';
import type { Prober } from './prober.js';

export interface AnnouncementParts extends ContextParts<'ownId' | 'clock'> {
  readonly signal: AbortSignal;
  readonly peers: Pick<LivenessService, 'stateOf'> & Pick<PeerDirectory, 'linkTo'>;
  readonly gossiper: Pick<Gossiper, 'sendOwnStateTo'>;
  readonly prober: Pick<Prober, 'probeThrough'>;
  readonly onReply: (peer: NodeId) => void;
}

/** The wait for a peer that has shown no sign of life. */
const REPLY_MS = 1_000;
const RETRY_MS = 100;

/**
 * Pushes this node's state to its peers, and has each probe it back, which proves that the peer
 * knows the node and can dial it. Returns the live peers that failed to. In a large cluster, the
 * time limit can pass before every peer is contacted. The remaining peers do not count as failed,
 * because gossip has reached them by then.
 */
export async function announceStart(
  parts: AnnouncementParts,
  members: ReadonlySet<NodeId>,
): Promise<readonly NodeId[]> {
  const { clock, signal, ownId, peers, gossiper, prober } = parts;
  const startMs = clock.monotonicMs();
  const tookMs = (): number => clock.monotonicMs() - startMs;
  const failed = new Set<NodeId>();
  const isSettled = async (peer: NodeId): Promise<boolean> => {
    if (peers.stateOf(peer) === 'down') return true;
    const hasReplied = await gossiper.sendOwnStateTo(peer, REPLY_MS);
    const hello = peers.linkTo(peer)?.remote();
    if (!hasReplied || hello?.nodeId !== peer) return peers.stateOf(peer) !== 'up';
    parts.onReply(peer);
    return await prober.probeThrough(peer, ownId);
  };
  await eachAtOnce(members, GOSSIP_LIMITS.probeRounds, async (peer) => {
    while (!signal.aborted && tookMs() < GOSSIP_LIMITS.announceStartMs) {
      failed.delete(peer);
      if (await isSettled(peer)) break;
      failed.add(peer);
      await pause(clock, RETRY_MS, signal);
    }
  });
  return [...failed];
}
