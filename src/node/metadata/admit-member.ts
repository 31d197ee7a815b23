import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { MetaReply, MetaRequest } from '../../core/messages.js';
import type {
  ClusterMetadata,
  MetadataChange,
  NodeDescriptor,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { checkAdmission } from '../../core/metadata/member-changes.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { checkDescriptor } from '../../core/metadata/member-rules.js';
import { forgottenIn } from '../../core/rebalance/forgotten.js';
import { holderOf } from '../../core/rebalance/in-place.js';
import { afterStaged } from '../../core/rebalance/later-changes.js';
import { discardStaged, duringPlanOf } from '../../core/rebalance/plan-entries.js';
import { inForeground } from '../../pacing/incremental.js';
import type { ContextParts } from '../services.js';
import type { ChangeDriver, Decide } from './change-driver.js';
import type { NameClaims } from './name-claims.js';
import { chooseTokens } from './token-choice.js';

interface AdmitParts extends ContextParts<'clock' | 'random'> {
  readonly driver: Pick<ChangeDriver, 'change'>;
  /** Present if the node asks for the name of a member that does not respond. */
  readonly claims?: NameClaims | undefined;
}

/**
 * Admits a node as a member. Repeated requests from the same node have no effect.
 * @throws KvError KV_JOIN_REFUSED, KV_IDENTITY_REMOVED, KV_CONFIG_INVALID, KV_PLAN_REFUSED while it
 * must wait, or any error from `ChangeDriver.change`
 */
export async function admitMember(
  { driver, clock, random, claims }: AdmitParts,
  { member, vnodes, authenticate }: Omit<Extract<MetaRequest, { kind: 'join' }>, 'kind'>,
  remainingMs: number,
): Promise<MetaReply> {
  checkDescriptor(member);
  checkVnodes(vnodes);
  const decide: Decide = (view) => {
    const { metadata } = view;
    const known = memberOf(metadata, member.nodeId);
    if (known !== undefined && known.state !== 'removed') return undefined;
    const holder = known === undefined ? holderOf(metadata, member.name) : undefined;
    if (holder !== undefined && claims !== undefined) throw claims.add(metadata, holder, member);
    checkAdmission(metadata, member);
    return joinEntry({ clock, random }, view, { member, vnodes });
  };
  const by = authenticate && { refusalAt: authenticate };
  const { metadata } = await driver.change(decide, remainingMs, by);
  return { kind: 'joined', clusterId: metadata.clusterId, epoch: metadata.epoch };
}

/** Chooses a new node's tokens, and returns the entry that adds it or stages it. */
async function joinEntry(
  { clock, random }: ContextParts<'clock' | 'random'>,
  { metadata, ring }: Pick<ClusterView, 'metadata' | 'ring'>,
  { member, vnodes }: { readonly member: NodeDescriptor; readonly vnodes: number },
): Promise<MetadataChange> {
  // Staged nodes already have tokens, so place the new tokens between theirs.
  const state = afterStaged(metadata);
  // A staged leave can be cancelled, so the leaving node's tokens stay reserved.
  const taken = metadata.members.map((one) => one.tokens);
  const joiner = { state, known: ring, taken, settings: metadata.settings, member, vnodes };
  const tokens = await inForeground(clock, chooseTokens(joiner, random));
  if (!metadata.opened) return { kind: 'join', member, tokens };
  return { kind: 'stage-join', member, tokens, replaces: undefined, ...duringPlanOf(metadata) };
}

/** Returns a node's staged join, which lasts until a plan starts it. */
export function stagedJoinOf({ staged = [] }: ClusterMetadata, nodeId: NodeId) {
  return staged.filter((one) => one.kind === 'join').find((one) => one.nodeId === nodeId);
}

/** Returns the entry that stages a waiting node again, in another host, rack or data centre. */
export function restagingEntry(
  parts: ContextParts<'clock' | 'random'>,
  { metadata, ring }: ClusterView,
  member: NodeDescriptor,
): ReturnType<Decide> {
  const join = stagedJoinOf(metadata, member.nodeId);
  if (join === undefined) return undefined;
  const { tokens, replaces } = join;
  // A replacement's tokens are those of the dead node, or beside them if that is forgotten.
  if (replaces !== undefined || forgottenIn(metadata.staged).size > 0)
    return { kind: 'stage-join', member, tokens, replaces, ...duringPlanOf(metadata) };
  const without = { metadata: discardStaged(metadata, member.nodeId), ring };
  return joinEntry(parts, without, { member, vnodes: tokens.length });
}

/** Checks that a vnode count is in range. @throws KvError KV_CONFIG_INVALID */
export function checkVnodes(vnodes: number): void {
  if (Number.isInteger(vnodes) && vnodes >= LIMITS.vnodesMin && vnodes <= LIMITS.vnodesMax) return;
  throw new KvError(
    'KV_CONFIG_INVALID',
    `a node must have ${LIMITS.vnodesMin} to ${LIMITS.vnodesMax} vnodes, not ${vnodes}`,
  );
}
