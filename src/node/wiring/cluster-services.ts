import type { KvError } from '../../core/errors.js';
import { WIRE_VERSION, type Hello } from '../../core/messages.js';
import { METADATA_FORMAT } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { PeerAddress } from '../../env/transport.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import { Departure } from '../identity/departure.js';
import { OtherClusters } from '../identity/other-clusters.js';
import { PeerAdmission } from '../identity/peer-admission.js';
import { PeerMemoryWriter } from '../identity/peer-memory-writer.js';
import { RivalGuard } from '../identity/rival-guard.js';
import { FACT, FAILED } from '../membership/fact-names.js';
import { Membership } from '../membership/membership.js';
import { LogService } from '../metadata/metadata-service.js';
import { UnknownPeers } from '../metadata/unknown-peers.js';
import { PeerSecurity } from '../security/peer-security.js';
import { SecurityAdmin } from '../security/security-admin.js';
import { ShutOut } from '../security/shut-out.js';
import type { NodeContext } from '../services.js';
import { Introduction, type NodeOwner } from './introduction.js';
import type { OpenedNode } from './open-node.js';

/** The services that track the cluster and its members. */
export interface ClusterServices {
  readonly node: NodeContext;
  readonly membership: Membership;
  readonly metadata: LogService;
  readonly peerMemory: PeerMemoryWriter;
  readonly admission: PeerAdmission;
  readonly introduction: Introduction;
  readonly rivalGuard: RivalGuard;
  readonly unknownPeers: UnknownPeers;
  readonly departure: Departure;
  readonly others: OtherClusters;
  readonly security: SecurityAdmin;
  readonly peerSecurity: PeerSecurity;
  readonly shutOut: ShutOut;
  /** Builds the hello that this node sends to its peers. */
  readonly hello: (to?: PeerAddress) => Hello;
}

/** Creates gossip, the metadata log and peer admission, and with them the node's context. */
export function wireCluster(opened: OpenedNode, owner: NodeOwner): ClusterServices {
  const { options, directory, events, readiness, tasks, late } = opened;
  const { nodeId: ownId, name, meta: storage } = directory;
  const { env: base, addresses } = options;
  const isMember = directory.plan.kind === 'member';
  const peerSecurity = new PeerSecurity({ env: base, events, metadata: late.metadata, isMember });
  const env = { ...base, transport: peerSecurity.transport };
  const { membership, failLog } = wireMembership(env, opened);
  const metadata = new LogService({
    env,
    self: ownId,
    storage,
    stored: directory.stored,
    peers: membership,
    liveness: membership,
    events,
    abstains: directory.starts.abstains(),
    newerPeer: () => late.services.cluster.unknownPeers.newer(),
    readiness: { fail: failLog, refusesToVote: () => readiness.refusesToVote() },
    onFatal: owner.end,
  });
  const node = {
    ...env,
    ownId,
    name,
    metadata,
    liveness: membership,
    peers: membership,
    readiness,
    events,
    tasks,
  };
  const peerMemory = new PeerMemoryWriter({
    storage,
    stored: directory.peers,
    clock: env.clock,
    onFailed: failLog,
  });
  const hello = helloOf(opened, owner, metadata);
  const admission = new PeerAdmission({
    own: hello,
    metadata: late.metadata,
    entryAt: (epoch) => metadata.entryAt(epoch),
    memory: peerMemory.memory,
    events,
    onOwnConflict: owner.endRefused,
  });
  const unknownPeers = new UnknownPeers(node, metadata);
  const others = othersOf(env, owner);
  const fault = () => peerSecurity.blockingFault();
  return {
    node,
    membership,
    metadata,
    peerMemory,
    admission,
    unknownPeers,
    others,
    peerSecurity,
    hello,
    introduction: new Introduction({ ...node, owner, directory, addresses, unknownPeers, others }),
    rivalGuard: rivalGuardOf(node, opened, owner),
    departure: new Departure(directory),
    security: new SecurityAdmin({ ...node, stopping: tasks.signal }),
    shutOut: new ShutOut({ tls: env.tls, liveness: membership, fault }),
  };
}

/** Creates gossip, and has it tell the peers when this node's store or metadata log fails. */
function wireMembership(
  env: MeasuredEnv,
  { options, directory, events, readiness, lead, late }: OpenedNode,
): { readonly membership: Membership; readonly failLog: (error: KvError) => void } {
  const { nodeId, name, boot } = directory;
  // The log has its own fact, because a node whose store alone failed still applies entries.
  const failLog = (error: KvError): void => {
    membership.setFact(FACT.log, FAILED);
    readiness.fail(error);
  };
  const membership = new Membership({
    env,
    self: { nodeId, name, ...boot },
    events,
    lead,
    trustsClock: options.trust?.includes('clock'),
    intervalMs: options.gossipIntervalMs,
    isStarved: () => env.sampler.pauses.isStarved,
    addresses: { storage: directory.meta, stored: directory.addresses, onFailed: failLog },
    onEpochSeen: (epoch, holder) => late.services.cluster.metadata.observeEpoch(epoch, holder),
    onPeerSeen: (seen) => late.services.cluster.admission.onBootClaim(seen),
    identityRefusalOf: (id) => late.services.cluster.admission.identityRefusalOf(id),
  });
  readiness.subscribe(() => {
    const hasFailed = readiness.failure() !== undefined || readiness.isStalled();
    if (hasFailed !== membership.hasFailed(nodeId))
      membership.setFact(FACT.disk, hasFailed ? FAILED : 'ok');
    // A stall also stops the metadata log, but only while it lasts.
    if (readiness.failure() === undefined && hasFailed !== membership.hasFailedLog(nodeId))
      membership.setFact(FACT.log, hasFailed ? FAILED : 'ok');
  });
  return { membership, failLog };
}

/** Creates the tracker for nodes of other clusters and registers its metric. */
function othersOf(env: MeasuredEnv, { clusterId }: NodeOwner): OtherClusters {
  const others = new OtherClusters(env.clock);
  env.metrics.gaugeFrom(
    {
      name: 'kv_node_other_clusters',
      help: 'Nodes of other clusters that respond at the address of a member or connect to this node.',
    },
    () => others.all().filter((one) => one.clusterId !== clusterId()).length,
  );
  return others;
}

function rivalGuardOf(
  node: NodeContext,
  { options, directory: { starts, plan } }: OpenedNode,
  owner: NodeOwner,
): RivalGuard {
  const listens = plan.kind === 'init' && options.listensFirst === true;
  const isTrusted = options.trust?.includes('init') === true;
  return new RivalGuard({ ...node, starts, listens, isTrusted, end: owner.endRefused });
}

function helloOf(
  { options: { addresses }, directory, store, late }: OpenedNode,
  { clusterId }: NodeOwner,
  metadata: LogService,
): (to?: PeerAddress) => Hello {
  const calleeAt = (to: PeerAddress | undefined): Hello['callee'] => {
    const state = late.metadata();
    const member = state && memberOf(state, to?.nodeId ?? '');
    const callerSinceMs = directory.starts.sinceMs() ?? 0;
    return member && { name: member.formerName ?? member.name, callerSinceMs };
  };
  return (to) => ({
    clusterId: clusterId(),
    nodeId: directory.nodeId,
    name: directory.name,
    ...directory.boot,
    sequence: store.openedSequence(),
    wireMin: WIRE_VERSION.min,
    wireMax: WIRE_VERSION.max,
    format: METADATA_FORMAT,
    history: metadata.history(),
    address: { host: addresses.host, port: addresses.peerPort },
    lineage: directory.starts.lineage(late.services.cluster.introduction.isTentative()),
    callee: calleeAt(to),
  });
}
