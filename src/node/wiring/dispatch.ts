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
import { BUDGET, PACE } from '../../core/pace-limits.js';
import type { RepairReply, RepairRequest } from '../../core/repair/repair-messages.js';
import type { DataCall, PeerAddress, PeerHandler } from '../../env/transport.js';
import { UpkeepPacer } from '../../pacing/upkeep-pacer.js';
import { inTurn } from '../../pacing/work-scheduler.js';
import { formatAddress } from '../../stdx/address.js';
import type { NoteReplica } from '../feed/note-replica.js';
import type { PlanTracker } from '../rebalance/plan-tracker.js';
import type { RepairReplica } from '../repair/repair-replica.js';
import type { HandleAdminCall, ReplicaService, NodeContext } from '../services.js';
import type { ClusterServices } from './cluster-services.js';
import type { DataServices } from './data-services.js';
import type { NodeOwner } from './introduction.js';

export interface DispatchParts extends NodeContext {
  readonly owner: NodeOwner;
  readonly cluster: ClusterServices;
  readonly data: DataServices;
  /** The replica of `data`, behind the node's byte budget. */
  readonly replica: ReplicaService;
  readonly repair: RepairReplica;
  readonly notes: NoteReplica;
  readonly report: (brief: BriefRequest | undefined) => MetaReply;
  readonly tracker: Pick<PlanTracker, 'noteReported'>;
  readonly handleAdmin: HandleAdminCall;
}

/** Routes each peer request to the service that handles it. */
export class Dispatch implements PeerHandler {
  readonly #parts: DispatchParts;
  /** The longer hints keep arriving, the more time they get here too. */
  readonly #hintPace: UpkeepPacer;

  constructor(parts: DispatchParts) {
    this.#parts = parts;
    this.#hintPace = new UpkeepPacer(parts, PACE.hints);
  }

  admit(remote: Hello): KvError | undefined {
    const { admission, others, rivalGuard, unknownPeers } = this.#parts.cluster;
    const rivalry = rivalGuard.check(remote);
    if (rivalry !== undefined) return rivalry;
    const refusal = admission.admit(remote);
    if (this.#isOfOther(remote) || refusal?.reason === 'other-history') others.note(remote);
    unknownPeers.note(remote, refusal === undefined);
    return refusal;
  }

  data(from: Hello, call: DataCall, done: (reply: DataReply) => void): void {
    const { cluster, data, readiness, replica } = this.#parts;
    this.#parts.meter.requested();
    const refusal = readiness.notReady() ?? cluster.admission.admitRequest(from, 'data');
    if (refusal !== undefined)
      done({ kind: 'failed', code: refusal.code, message: refusal.message });
    else if (call.forwardTo !== undefined) data.writeForwarder.forward(call.forwardTo, call, done);
    else if (isHint(call))
      replica.handle(call.request, call.remainingMs, this.#paidFor(call, done));
    else replica.handle(call.request, call.remainingMs, done);
  }

  /** A batch of hints shares one sync, so it is written at once. Late replies slow the next batch. */
  #paidFor({ remainingMs }: DataCall, done: (reply: DataReply) => void): typeof done {
    const { background, clock } = this.#parts;
    if (background?.isYielding !== true) return done;
    this.#hintPace.advance(1);
    const start = background.begin();
    return (reply) => {
      background.charge('hints', start);
      const leftMs = start.atMs + remainingMs * BUDGET.waitShare - clock.monotonicMs();
      clock.after(Math.max(0, Math.min(background.delayMs('hints'), leftMs)), () => done(reply));
    };
  }

  async control(from: Hello, request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    const refusal = this.#parts.cluster.admission.admitRequest(from, 'control');
    if (refusal !== undefined) throw refusal;
    const { introduction, unknownPeers } = this.#parts.cluster;
    unknownPeers.note(from, true);
    if (introduction.isTentative() || from.lineage?.isTentative === true)
      await introduction.check(from, request);
    return await this.#parts.cluster.membership.handleControl(from, request, remainingMs);
  }

  async meta(from: Hello, request: MetaRequest, remainingMs: number): Promise<MetaReply> {
    const history = 'history' in request ? request.history : undefined;
    const refusal = this.#parts.cluster.admission.admitRequest(from, request.kind, history);
    if (refusal !== undefined) throw refusal;
    if (request.kind === 'report' && request.latency !== undefined)
      return { kind: 'latency', windows: this.#parts.data.latency.measure(request.latency) };
    if (request.kind === 'report') {
      const { background, report, tracker } = this.#parts;
      const turn = { work: 'admin', maxWaitMs: remainingMs * BUDGET.waitShare } as const;
      return await inTurn(background, turn, async () => {
        tracker.noteReported();
        return report(request.brief);
      });
    }
    if (request.kind === 'hot-counts')
      return { kind: 'hot-counts', periods: this.#parts.data.hot.history.select(request.query) };
    if (request.kind === 'tls-check')
      return {
        kind: 'tls-checked',
        ...(await this.#parts.cluster.security.check(request.nodeIds)),
      };
    if (request.kind === 'admin')
      return {
        kind: 'admin',
        response: await this.#parts.handleAdmin(request.call, remainingMs),
      };
    return await this.#parts.cluster.metadata.handleMeta(from, request, remainingMs);
  }

  async repair(from: Hello, request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    const { cluster, data, readiness, repair } = this.#parts;
    const refusal = readiness.notReady() ?? cluster.admission.admitRequest(from, 'repair');
    if (refusal !== undefined) throw refusal;
    const { body } = request;
    if (body.kind === 'notes' || body.kind === 'inherit')
      return await this.#parts.notes.handle({ ...request, body }, remainingMs);
    if (body.kind !== 'apply' || body.forwardTo === undefined)
      return await repair.handle(request, remainingMs);
    const [forwarded, reply] = await Promise.all([
      data.writeForwarder.forwardCopies({ ...request, body }, remainingMs),
      repair.handle(request, remainingMs),
    ]);
    return reply.kind === 'applied' ? { ...reply, forwarded } : reply;
  }

  refused(address: PeerAddress, error: KvError, by?: Hello): void {
    const { events } = this.#parts;
    const { others, departure, introduction } = this.#parts.cluster;
    // An abandoned data centre may have removed this node from its own copy of the metadata.
    // A refusal of a revoked certificate comes without a hello.
    const nodeId = by?.nodeId ?? address.nodeId;
    if (nodeId !== undefined && this.#parts.cluster.admission.isForgotten(nodeId)) return;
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
    const own = this.#parts.owner.clusterId();
    return own !== '' && clusterId !== '' && clusterId !== own;
  }
}

function isHint({ request }: DataCall): boolean {
  return request.kind === 'write' && request.background === true && !request.repair;
}
