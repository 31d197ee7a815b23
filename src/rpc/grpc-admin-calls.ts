import type { MethodDefinition } from '@grpc/grpc-js';
import type { AdminCalls } from '../core/admin-calls.js';
import type { BackupResult, BackupCall } from '../core/backup/backup-views.js';
import { KvError } from '../core/errors.js';
import type { TopologyChangeRequest, TopologyView } from '../core/rebalance/topology-views.js';
import type { RepairResult, RepairCall } from '../core/repair/repair-views.js';
import type {
  AuditChange,
  AuditPage,
  AuditQuery,
  AuditSettingView,
} from '../core/security/audit-views.js';
import type { DescribeView } from '../core/views/describe-views.js';
import type { EventsQuery, EventView, WatchTick } from '../core/views/event-views.js';
import type { GossipView } from '../core/views/gossip-views.js';
import type { HintsAction, HintsDone } from '../core/views/hint-views.js';
import type {
  NamespaceChange,
  NamespaceChanged,
  NamespacesView,
} from '../core/views/namespace-views.js';
import type { DrainView, NodeDetailView } from '../core/views/node-views.js';
import type { OwnersQuery, OwnersView, RingView } from '../core/views/ring-views.js';
import type { StatusQuery, StatusView } from '../core/views/status-views.js';
import type {
  StorageJobRequest,
  StorageJobView,
  StorageView,
  TombstonesView,
} from '../core/views/storage-views.js';
import type { Clock } from '../env/clock.js';
import { AdminService } from '../generated/kv/v1/admin.js';
import { formatAddress } from '../stdx/address.js';
import { Connection, type ConnectionBounds, type Target } from './connection.js';
import { KnownTokens } from './known-tokens.js';
import { watchTicks } from './watch-ticks.js';
import { backupResultFromMessage } from './wire/backup-message.js';
import { BadFrame } from './wire/bad-frame.js';
import { gossipFromMessage } from './wire/gossip-message.js';
import {
  changeToMessage,
  namespaceChangedFromMessage,
  namespacesFromMessage,
} from './wire/namespace-message.js';
import { repairResultFromMessage, repairCallToMessage } from './wire/repair-job-message.js';
import { describeFromMessage, ownersFromMessage, ringFromMessage } from './wire/ring-message.js';
import {
  eventFromMessage,
  nodeDetailFromMessage,
  statusFromMessage,
} from './wire/status-message.js';
import {
  storageFromMessage,
  storageJobFromMessage,
  tombstonesFromMessage,
} from './wire/storage-message.js';
import { changeRequestToMessage, topologyFromMessage } from './wire/topology-message.js';

/** Sends kv.v1.Admin calls to one node, directly or through another node. */
export interface AdminCaller {
  /** The connected listener, for error messages. */
  readonly target: Target;
  unary<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R>;
  /** Like `unary`, for a mutating call. */
  order<Q, R>(method: MethodDefinition<Q, R>, request: Q, timeoutMs: number): Promise<R>;
  watch(intervalMs: number, signal: AbortSignal): AsyncIterable<WatchTick>;
}

/** Calls the node at the other end of a connection. */
function directCaller(connection: Connection): AdminCaller {
  return {
    target: connection.target,
    unary: (method, request, timeoutMs) => connection.unary(method, request, timeoutMs),
    order: (method, request, timeoutMs) => connection.order(method, request, timeoutMs),
    watch: (intervalMs, signal) => watchTicks(connection, intervalMs, signal),
  };
}

/** Calls Describe on a client address over a temporary connection. */
export async function describeAt(
  target: Target,
  { clock, security }: { readonly clock: Clock } & Pick<ConnectionBounds, 'security'>,
  timeoutMs: number,
): Promise<DescribeView> {
  const connection = new Connection(target, clock, { security });
  try {
    return await new GrpcAdminCalls(directCaller(connection)).describe(timeoutMs);
  } finally {
    connection.discard();
  }
}

/** Implements AdminCalls over kv.v1.Admin. */
export class GrpcAdminCalls implements AdminCalls {
  readonly #caller: AdminCaller;
  readonly #tokens: KnownTokens;

  /** Connections that share `tokens` fetch those of a large cluster once per epoch. */
  constructor(caller: AdminCaller, tokens = new KnownTokens()) {
    this.#caller = caller;
    this.#tokens = tokens;
  }

  describe(timeoutMs: number): Promise<DescribeView> {
    const answer = this.#tokens.describe((request) =>
      this.#caller.unary(AdminService.describe, request, timeoutMs),
    );
    return this.#read(answer, describeFromMessage);
  }

  status(timeoutMs: number, { complete, about }: StatusQuery = {}): Promise<StatusView> {
    const request = { brief: complete !== true, about };
    const answer = this.#caller.unary(AdminService.status, request, timeoutMs);
    return this.#read(answer, statusFromMessage);
  }

  ring(options: { readonly all: boolean }, timeoutMs: number): Promise<RingView> {
    const answer = this.#caller.unary(AdminService.ring, options, timeoutMs);
    return this.#read(answer, ringFromMessage);
  }

  owners(key: Uint8Array, options: OwnersQuery, timeoutMs: number): Promise<OwnersView> {
    const { offline, namespace = '' } = options;
    const request = { key, offline, namespace };
    const answer = this.#caller.unary(AdminService.owners, request, timeoutMs);
    return this.#read(answer, ownersFromMessage);
  }

  repair(call: RepairCall, timeoutMs: number): Promise<RepairResult> {
    const request = repairCallToMessage(call);
    const answer =
      call.action === 'start'
        ? this.#caller.order(AdminService.repair, request, timeoutMs)
        : this.#caller.unary(AdminService.repair, request, timeoutMs);
    return this.#read(answer, repairResultFromMessage);
  }

  gossip(timeoutMs: number): Promise<GossipView> {
    const answer = this.#caller.unary(AdminService.gossip, { brief: true }, timeoutMs);
    return this.#read(answer, gossipFromMessage);
  }

  node(name: string, timeoutMs: number): Promise<NodeDetailView> {
    const answer = this.#caller.unary(AdminService.node, { name }, timeoutMs);
    return this.#read(answer, nodeDetailFromMessage);
  }

  events(options: EventsQuery, timeoutMs: number): Promise<readonly EventView[]> {
    const answer = this.#caller.unary(AdminService.events, options, timeoutMs);
    return this.#read(answer, ({ events }) => events.map(eventFromMessage));
  }

  hints(action: HintsAction, target: string, timeoutMs: number): Promise<HintsDone> {
    return this.#caller.order(AdminService.hints, { action, target }, timeoutMs);
  }

  storage(timeoutMs: number): Promise<StorageView> {
    return this.#read(this.#caller.unary(AdminService.storage, {}, timeoutMs), storageFromMessage);
  }

  tombstones(timeoutMs: number): Promise<TombstonesView> {
    const answer = this.#caller.unary(AdminService.tombstones, {}, timeoutMs);
    return this.#read(answer, tombstonesFromMessage);
  }

  storageJob(request: StorageJobRequest, timeoutMs: number): Promise<StorageJobView> {
    const answer = this.#caller.unary(AdminService.storageJob, request, timeoutMs);
    return this.#read(answer, storageJobFromMessage);
  }

  namespaces(timeoutMs: number): Promise<NamespacesView> {
    const answer = this.#caller.unary(AdminService.namespaces, { allModes: true }, timeoutMs);
    return this.#read(answer, namespacesFromMessage);
  }

  changeNamespace(change: NamespaceChange, timeoutMs: number): Promise<NamespaceChanged> {
    const answer = this.#caller.order(
      AdminService.changeNamespace,
      changeToMessage(change),
      timeoutMs,
    );
    return this.#read(answer, namespaceChangedFromMessage);
  }

  drain(drained: boolean, timeoutMs: number): Promise<DrainView> {
    return this.#caller.order(AdminService.drain, { drained }, timeoutMs);
  }

  audit(query: AuditQuery, timeoutMs: number): Promise<AuditPage> {
    return this.#caller.unary(AdminService.audit, query, timeoutMs);
  }

  changeAudit(change: AuditChange, timeoutMs: number): Promise<AuditSettingView> {
    return (change.data ?? change.keys) === undefined
      ? this.#caller.unary(AdminService.changeAudit, change, timeoutMs)
      : this.#caller.order(AdminService.changeAudit, change, timeoutMs);
  }

  backup(call: BackupCall, timeoutMs: number): Promise<BackupResult> {
    const answer =
      call.action === 'status'
        ? this.#caller.unary(AdminService.backup, call, timeoutMs)
        : this.#caller.order(AdminService.backup, call, timeoutMs);
    return this.#read(answer, backupResultFromMessage);
  }

  topology(timeoutMs: number): Promise<TopologyView> {
    const answer = this.#caller.unary(AdminService.topology, {}, timeoutMs);
    return this.#read(answer, topologyFromMessage);
  }

  changeTopology(order: TopologyChangeRequest, timeoutMs: number): Promise<TopologyView> {
    const request = changeRequestToMessage(order);
    const answer = order.dryRun
      ? this.#caller.unary(AdminService.changeTopology, request, timeoutMs)
      : this.#caller.order(AdminService.changeTopology, request, timeoutMs);
    return this.#read(answer, topologyFromMessage);
  }

  watch(options: { readonly intervalMs: number }, signal: AbortSignal): AsyncIterable<WatchTick> {
    return this.#caller.watch(options.intervalMs, signal);
  }

  async #read<M, V>(answer: Promise<M>, view: (message: M) => V): Promise<V> {
    const message = await answer;
    try {
      return view(message);
    } catch (cause) {
      if (!(cause instanceof BadFrame)) throw cause;
      const address = formatAddress(this.#caller.target);
      throw new KvError(
        'KV_NOT_A_KV_NODE',
        `${address} sent a response that this version does not understand: ${cause.message}`,
        { cause },
      );
    }
  }
}
