import { KvError } from '../../src/core/errors.js';
import type { BriefRequest, MetaReply, MetaRequest } from '../../src/core/messages.js';
import {
  METADATA_FORMAT,
  type ClusterMetadata,
  type Member,
  type MetadataChange,
} from '../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../../src/core/metadata/cluster-view.js';
import { applyEntry } from '../../src/core/metadata/transformations.js';
import { targetVoters } from '../../src/core/metadata/voters.js';
import type { PlanReport } from '../../src/core/rebalance/plan-views.js';
import { SLOT_COUNT, SLOT_SIZE } from '../../src/core/ring/token.js';
import { NEW_CLUSTER_SETTINGS } from '../../src/core/settings.js';
import type {
  LivenessState,
  NodeReport,
  PeerLivenessView,
} from '../../src/core/views/node-views.js';
import type { Clock } from '../../src/env/clock.js';
import type { NodeTls } from '../../src/env/tls.js';
import type { PeerAddress } from '../../src/env/transport.js';
import { MetaRequest as Request, MetaResponse } from '../../src/generated/kv/peer/v1/peer.js';
import { NodeReport as ReportMessage } from '../../src/generated/kv/v1/admin.js';
import { AdminService, type AdminServiceParts } from '../../src/node/admin/admin-service.js';
import { EventLog } from '../../src/node/readiness/event-log.js';
import type { HealthMetricsParts } from '../../src/node/admin/health-metrics.js';
import { TopologyAdmin } from '../../src/node/rebalance/topology-admin.js';
import { reportReply } from '../../src/node/reports/brief-report.js';
import { ClusterReports, reportsIn } from '../../src/node/reports/cluster-reports.js';
import { SecurityAdmin } from '../../src/node/security/security-admin.js';
import {
  metaReplyBody,
  metaReplyOf,
  metaRequestBody,
  metaRequestOf,
  type MetaReplyBody,
} from '../../src/rpc/wire/meta-message.js';
import { reportFromMessage } from '../../src/rpc/wire/report-message.js';
import { LogRecorder } from '../../src/sim/recorders.js';
import { assert } from '../../src/stdx/assert.js';

/** The shape of a `StatusCluster`. */
export interface ClusterShape {
  readonly members: number;
  readonly nodesPerHost?: number;
  readonly vnodes?: number;
  /** How an observer sees a member. By default all are up. Observer 0 is the answering node. */
  readonly sees?: (observer: number, member: number) => LivenessState;
  /** Whether a firewall keeps an observer from dialling a member that is up. */
  readonly isBlocked?: (observer: number, member: number) => boolean;
  /** A member's data centre. By default all are in dc1. */
  readonly dcOf?: (member: number) => string;
}

const RACKS = 3;
const AUTHORITY = {
  name: 'large',
  fingerprint: 'f'.repeat(64),
  expiresAtMs: 4e12,
  connections: 900,
};
const SECURITY: NodeReport['security'] = {
  ...{
    stage: 'required',
    directory: '/etc/kv/tls',
    loadError: '',
    exposed: [],
    plainPeers: [],
    revokedPeers: [],
  },
  ...{ clientConnections: 40, anonymousConnections: 0, anonymousClients: [], routers: [] },
  certificate: { authority: AUTHORITY.fingerprint, expiresAtMs: 4e12 },
  authorities: [AUTHORITY],
};
const BLOCKED = {
  cause: 'no-response',
  detail: '127.0.0.1:7401: no response',
  forMs: 90_000.5,
  isLasting: true,
};
const NO_REPORT = reportFromMessage(ReportMessage.decode(new Uint8Array(0)));

/** Returns the liveness in a cluster whose last rack is dead. */
export function deadRack(nodesPerHost = 1): NonNullable<ClusterShape['sees']> {
  return (_, member) => (Math.floor(member / nodesPerHost) % RACKS === RACKS - 1 ? 'down' : 'up');
}

/**
 * The real admin service of one node in a large cluster. Its peers are not running nodes: they
 * answer with typical reports, through the real codecs. Each stores hints for every node that is down.
 */
export class StatusCluster {
  readonly admin: AdminService;
  readonly events: EventLog;
  readonly security: SecurityAdmin;
  /** What the node's services are built from. */
  readonly parts: AdminServiceParts & Omit<HealthMetricsParts, 'metrics'>;
  view: ClusterView;
  /** The report requests that the node has sent, and the bytes of the replies. */
  readonly traffic = { requests: 0, bytes: 0 };
  readonly #shape: ClusterShape;
  /** Each reply is built once, so that a second call measures only the answering node. */
  readonly #replies = new Map<string, Uint8Array>();
  readonly #positions: ReadonlyMap<string, number>;

  constructor(shape: ClusterShape, clock: Clock) {
    this.#shape = shape;
    this.view = clusterViewOf(metadataOf(shape));
    const { members } = this.view.metadata;
    this.#positions = new Map(members.map(({ nodeId }, at) => [nodeId, at]));
    this.events = new EventLog(clock, new LogRecorder().logger('node'), () => 'n1');
    const parts = {
      ...this.#node(0),
      clock,
      ownId: members[0]!.nodeId,
      name: 'n1',
      facts: { release: '1.0.0' },
      peers: {
        nameOf: (id: string) => members[this.#positionOf(id)]!.name,
        linkTo: (id: string) => ({
          address: { host: 'unused', port: this.#positionOf(id) },
          meta: (request: MetaRequest) => this.#respond(id, request),
          remote: () => ({ format: METADATA_FORMAT, wireMax: Infinity }),
        }),
      },
      events: this.events,
      others: { all: () => [] },
      upkeep: { dataFormat: () => 2 },
      storeProperties: () => Promise.resolve([]),
      inspect: () => Promise.resolve(new Map()),
      // The admin calls use no other part.
    } as unknown as StatusCluster['parts'];
    this.parts = parts;
    const reports = new ClusterReports(parts);
    const topology = new TopologyAdmin({
      ...parts,
      fetch: async () => reportsIn(await reports.fetch([...this.#positions.keys()])),
      recover: () => Promise.resolve(),
    });
    this.admin = new AdminService({ ...parts, topology });
    const tls = workingTls((address) => members[address.port]!.nodeId);
    this.security = new SecurityAdmin({ ...parts, tls, stopping: new AbortController().signal });
  }

  /** Gives every member this client port, so that a client dials nothing but its server. */
  advertise(clientPort: number): void {
    const { metadata } = this.view;
    const members = metadata.members.map((member) => ({
      ...member,
      addresses: { ...member.addresses, clientPort },
    }));
    this.view = clusterViewOf({ ...metadata, members }, this.view);
  }

  /** Applies a metadata change at once on every member. */
  apply(change: MetadataChange | undefined): ClusterView {
    if (change === undefined) return this.view;
    const { metadata } = this.view;
    const entry = { epoch: metadata.epoch + 1, id: 'e'.repeat(16), change };
    this.view = clusterViewOf(applyEntry(metadata, entry), this.view);
    this.#replies.clear();
    return this.view;
  }

  #node(at: number) {
    const { members } = this.view.metadata;
    const stateOf = (id: string): LivenessState => this.#sees(at, this.#positionOf(id));
    const livenessOf = (id: string): PeerLivenessView =>
      peerLiveness(members[this.#positionOf(id)]!, stateOf(id));
    return {
      metadata: {
        current: () => this.view,
        change: (decide: (view: ClusterView) => MetadataChange | undefined) =>
          Promise.resolve(this.apply(decide(this.view))),
      },
      liveness: {
        stateOf,
        livenessOf,
        linkFailure: (id: string) =>
          this.#shape.isBlocked?.(at, this.#positionOf(id)) === true ? BLOCKED : undefined,
        hasFailed: () => false,
        isFull: () => false,
        addressesOf: () => undefined,
        clockOffsetMs: () => 0,
        round: () => 86_400,
        intervalMs: () => 1_000,
      },
      report: (listed: readonly string[] = members.map(({ nodeId }) => nodeId)): NodeReport => {
        const down = members.filter((_, other) => this.#sees(at, other) === 'down');
        return {
          ...typicalReport(members[at]!, this.view, down),
          sightings: listed.map(livenessOf),
        };
      },
    };
  }

  #positionOf(id: string): number {
    const at = this.#positions.get(id);
    assert(at !== undefined, 'only members are asked about');
    return at;
  }

  #sees(observer: number, member: number): LivenessState {
    return observer === member ? 'up' : (this.#shape.sees?.(observer, member) ?? 'up');
  }

  #reply(at: number, brief: BriefRequest | undefined): Uint8Array {
    const key = `${at} ${brief?.about.join() ?? 'complete'}`;
    let bytes = this.#replies.get(key);
    if (bytes === undefined) {
      const body = metaReplyBody(reportReply(this.#node(at), brief));
      bytes = MetaResponse.encode({ hello: undefined, body }).finish();
      this.#replies.set(key, bytes);
    }
    return bytes;
  }

  async #respond(id: string, request: MetaRequest): Promise<MetaReply> {
    const at = this.#positionOf(id);
    this.traffic.requests += 1;
    if (this.#sees(0, at) === 'down') throw new KvError('KV_UNREACHABLE', 'connection refused');
    if (request.kind === 'tls-check') return { kind: 'tls-checked', failures: [], plainPeers: [] };
    const sent = Request.encode({
      hello: undefined,
      remainingMs: 1,
      body: metaRequestBody(request),
    });
    const received = metaRequestOf(Request.decode(sent.finish()).body);
    const bytes = this.#reply(at, received.kind === 'report' ? received.brief : undefined);
    this.traffic.bytes += bytes.length;
    return await Promise.resolve(metaReplyOf(MetaResponse.decode(bytes).body as MetaReplyBody));
  }
}

/** Certificates that every peer accepts. */
function workingTls(nodeIdAt: (address: PeerAddress) => string): NodeTls {
  const link = (address: PeerAddress) => ({
    control: () => Promise.resolve(),
    remote: () => ({ nodeId: nodeIdAt(address) }),
    close: () => undefined,
  });
  const tls = { reload: () => undefined, generation: () => 1, report: () => SECURITY, link };
  return tls as unknown as NodeTls;
}

function metadataOf({
  members: count,
  nodesPerHost = 1,
  vnodes = 128,
  dcOf = () => 'dc1',
}: ClusterShape): ClusterMetadata {
  const slots = shuffledSlots(count * vnodes);
  const members = Array.from({ length: count }, (_, at): Member => {
    const [host, port] = [Math.floor(at / nodesPerHost), 7400 + 10 * (at % nodesPerHost)];
    return {
      nodeId: (at + 1).toString(16).padStart(16, '0'),
      name: `n${at + 1}`,
      host: `db${host + 1}`,
      rack: `r${(host % RACKS) + 1}`,
      dc: dcOf(at),
      // Nothing dials these addresses: a server calls `advertise` first.
      addresses: {
        host: '127.0.0.1',
        clientPort: port + 40 * host,
        peerPort: port + 1,
        httpPort: port + 2,
      },
      release: '1.0.0',
      state: 'normal',
      tokens: [...slots.subarray(at * vnodes, (at + 1) * vnodes).sort()].map(
        (slot) => slot * SLOT_SIZE,
      ),
      joinedEpoch: at + 1,
    };
  });
  const { tokens, ...member } = members[0]!;
  const cluster = {
    clusterId: 'c'.repeat(16),
    clusterName: 'large',
    settings: NEW_CLUSTER_SETTINGS,
  };
  const change = { kind: 'init', ...cluster, member, tokens } as const;
  const first = applyEntry(undefined, { epoch: 1, id: 'e'.repeat(16), change });
  const voters = targetVoters(members);
  return { ...first, epoch: count, opened: true, members, voters };
}

/** Returns distinct slots in a fixed, pseudo-random order. */
function shuffledSlots(count: number): Uint32Array {
  const slots = new Uint32Array(SLOT_COUNT).map((_, slot) => slot);
  let seed = 1;
  for (let at = 0; at < count; at++) {
    seed = (seed * 48_271) % 0x7fff_ffff;
    const other = at + (seed % (SLOT_COUNT - at));
    [slots[at], slots[other]] = [slots[other]!, slots[at]!];
  }
  return slots;
}

function peerLiveness(
  { nodeId, name, release }: Member,
  liveness: LivenessState,
): PeerLivenessView {
  const reason = liveness === 'up' ? '' : 'silent for 6.1s, 3 probe rounds failed';
  const measured = { heartbeatAgeMs: 412.5, phi: 0.2, roundTripMs: 0.4, clockOffsetMs: 1.5 };
  return {
    nodeId,
    name,
    liveness,
    forMs: 90_000.5,
    reason,
    boot: 3,
    heartbeat: 86_400,
    release,
    ...measured,
  };
}

function typicalReport(
  { nodeId, name }: Member,
  view: ClusterView,
  down: readonly Member[],
): NodeReport {
  const operations = { perSecond: 1_000.5, p50Ms: 1.5, p99Ms: 8.5 };
  const waiting = {
    oldestAgeMs: 90_000.5,
    windowLeftMs: 1e7,
    bytesPerSecond: 0,
    state: 'waiting',
  } as const;
  return {
    ...NO_REPORT,
    ...{ nodeId, name, epoch: view.metadata.epoch, ringHash: view.ring.hash, boot: 3, ready: true },
    ...{ uptimeMs: 8.64e7, loadBytes: 1e13, diskBytes: 1.2e13, diskFreeBytes: 3e12, sequence: 1e9 },
    ...{
      reads: operations,
      writes: operations,
      release: '1.0.0',
      nodeVersion: 'v22.12.0',
      pid: 4_242,
    },
    ...{
      rssBytes: 8e9,
      heapBytes: 1e9,
      eventLoopDelayP99Ms: 1.5,
      clockOffsetMs: 1.5,
      gossipRound: 86_400,
    },
    ...{ repairOldestAgeMs: 4e7, repairCycleMs: 8.64e7, clientStreams: 40, diskReserveBytes: 1e9 },
    usage: { namespaces: [{ name: 'default', keys: 1e9, bytes: 1e13 }] },
    log: {
      ...{
        segments: 37_000,
        bytes: 1.2e13,
        neededBytes: 1e13,
        writtenBytes: 1e12,
        indexedBytes: 1e10,
      },
      ...{
        movedBytes: 1e11,
        freedSegments: 900,
        freedBytes: 2e11,
        stuckSegments: 0,
        stuckBytes: 0,
      },
      ...{ migration: undefined, rebuilt: undefined },
    },
    security: SECURITY,
    planReport: planReportOf(name, view),
    hints: down.map((target) => ({ target: target.nodeId, count: 500, bytes: 5e6, ...waiting })),
  };
}

/** Every node gains ranges in a plan, and is a third of the way through. */
function planReportOf(name: string, { metadata: { plan } }: ClusterView): PlanReport | undefined {
  if (plan === undefined) return undefined;
  const stream = { namespace: 'default', to: [name], ranges: 1, movedBytes: 1e9, forMs: 9_000 };
  return {
    ...{ plan: plan.id, stepEpoch: plan.stepEpoch, isDone: false, waitsFor: '', slowedBy: '' },
    ...{ ranges: 3, rangesDone: 1, movedBytes: 1e10 },
    streams: [
      { ...stream, from: ['n1', 'n5'] },
      { ...stream, from: ['n2', 'n6'] },
    ],
  };
}
