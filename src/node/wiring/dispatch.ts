import type { KvError } from '../../core/errors.js';
import type {
  BriefRequest,
  ControlReply,
  ControlRequest,
  DataReply,
  Hello,
  MetaReply,
  MetaRequest,
} from '../../core/messages.js';
import type { RepairReply, RepairRequest } from '../../core/repair/repair-messages.js';
import type { EventSink } from '../../core/views/event-views.js';
import type { DataCall, PeerAddress, PeerHandler } from '../../env/transport.js';
import { formatAddress } from '../../stdx/address.js';
import type { HotKeys } from '../hot/hot-keys.js';
import type { Departure } from '../identity/departure.js';
import type { OtherClusters } from '../identity/other-clusters.js';
import type { PeerAdmission } from '../identity/peer-admission.js';
import type { Membership } from '../membership/membership.js';
import type { LogService } from '../metadata/metadata-service.js';
import type { UnknownPeers } from '../metadata/unknown-peers.js';
import type { RepairReplica } from '../repair/repair-replica.js';
import type { WriteForwarder } from '../replica/write-forwarder.js';
import type { SecurityAdmin } from '../security/security-admin.js';
import type { HandleAdminCall, Readiness, ReplicaService } from '../services.js';
import type { Introduction } from './introduction.js';

export interface DispatchParts {
  readonly membership: Membership;
  readonly metadata: LogService;
  readonly replica: ReplicaService;
  readonly writeForwarder: WriteForwarder;
  readonly repair: RepairReplica;
  readonly readiness: Readiness;
  readonly events: EventSink;
  readonly report: (brief: BriefRequest | undefined) => MetaReply;
  readonly hot: Pick<HotKeys, 'history'>;
  readonly security: Pick<SecurityAdmin, 'check'>;
  readonly handleAdmin: HandleAdminCall;
  /** Validates each peer's hello and requests. */
  readonly admission: PeerAdmission;
  readonly departure: Pick<Departure, 'endOf'>;
  readonly clusterId: () => string;
  /** Records contact with nodes of other clusters, and of forks of this one. */
  readonly others: OtherClusters;
  readonly introduction: Introduction;
  readonly unknownPeers: UnknownPeers;
}

/** Routes each peer request to the service that handles it. */
export class Dispatch implements PeerHandler {
  readonly #parts: DispatchParts;

  constructor(parts: DispatchParts) {
    this.#parts = parts;
  }

  admit(remote: Hello): KvError | undefined {
    const { admission, others, unknownPeers } = this.#parts;
    const refusal = admission.admit(remote);
    if (this.#isOfOther(remote) || refusal?.reason === 'other-history') others.note(remote);
    unknownPeers.note(remote, refusal === undefined);
    return refusal;
  }

  data(from: Hello, call: DataCall, done: (reply: DataReply) => void): void {
    const { admission, readiness, replica, writeForwarder } = this.#parts;
    const refusal = readiness.notReady() ?? admission.admitRequest(from, 'data');
    if (refusal !== undefined)
      done({ kind: 'failed', code: refusal.code, message: refusal.message });
    else if (call.forwardTo === undefined) replica.handle(call.request, call.remainingMs, done);
    else writeForwarder.forward(call.forwardTo, call, done);
  }

  async control(from: Hello, request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    const refusal = this.#parts.admission.admitRequest(from, 'control');
    if (refusal !== undefined) throw refusal;
    const { introduction, unknownPeers } = this.#parts;
    unknownPeers.note(from, true);
    if (introduction.isTentative() || from.lineage?.isTentative === true)
      await introduction.check(from, request);
    return await this.#parts.membership.handleControl(from, request, remainingMs);
  }

  async meta(from: Hello, request: MetaRequest, remainingMs: number): Promise<MetaReply> {
    const history = 'history' in request ? request.history : undefined;
    const refusal = this.#parts.admission.admitRequest(from, request.kind, history);
    if (refusal !== undefined) throw refusal;
    if (request.kind === 'report') return this.#parts.report(request.brief);
    if (request.kind === 'hot-counts')
      return { kind: 'hot-counts', periods: this.#parts.hot.history.select(request.query) };
    if (request.kind === 'tls-check')
      return { kind: 'tls-checked', ...(await this.#parts.security.check(request.nodeIds)) };
    if (request.kind === 'admin')
      return {
        kind: 'admin',
        response: await this.#parts.handleAdmin(request.call, remainingMs),
      };
    return await this.#parts.metadata.handleMeta(from, request, remainingMs);
  }

  async repair(from: Hello, request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    const { admission, readiness, repair, writeForwarder } = this.#parts;
    const refusal = readiness.notReady() ?? admission.admitRequest(from, 'repair');
    if (refusal !== undefined) throw refusal;
    const { body } = request;
    if (body.kind !== 'apply' || body.forwardTo === undefined)
      return await repair.handle(request, remainingMs);
    const [forwarded, reply] = await Promise.all([
      writeForwarder.forwardCopies({ ...request, body }, remainingMs),
      repair.handle(request, remainingMs),
    ]);
    return reply.kind === 'applied' ? { ...reply, forwarded } : reply;
  }

  refused(address: PeerAddress, error: KvError, by?: Hello): void {
    const { others, departure, events, introduction } = this.#parts;
    // An abandoned data centre may have removed this node from its own copy of the metadata.
    // A refusal of a revoked certificate comes without a hello.
    const nodeId = by?.nodeId ?? address.nodeId;
    if (nodeId !== undefined && this.#parts.admission.isForgotten(nodeId)) return;
    const where = formatAddress(address);
    const isOfOther = by !== undefined && this.#isOfOther(by);
    const isFork = by !== undefined && error.reason === 'other-history';
    // A link to a node of another cluster or of a fork redials every second, so emit only one event.
    const isNew = isOfOther || isFork ? others.note(by, address) : true;
    // Every peer refuses a node that has left. Its departure is reported once, at shutdown.
    if (isNew && departure.endOf(error) === undefined)
      events.emit({
        kind: 'transport',
        severity: isOfOther || isFork ? 'bad' : 'warn',
        message: `${where} refused this node: ${error.message}`,
      });
    introduction.onRefused(error, by);
  }

  #isOfOther({ clusterId }: Hello): boolean {
    const own = this.#parts.clusterId();
    return own !== '' && clusterId !== '' && clusterId !== own;
  }
}
