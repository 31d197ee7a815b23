import type { AdminCalls } from '../../core/admin-calls.js';
import type { LoadProgress } from '../../core/backup/node-loading.js';
import type { RestoreCalls } from '../../core/backup/restore-calls.js';
import type { FailedCondition, KvError, ReplicaReport } from '../../core/errors.js';
import type { ChangesResult } from '../../core/feed/feed-messages.js';
import type { HotCountsQuery } from '../../core/hot/hot-counts.js';
import type * as Core from '../../core/messages.js';
import type { Sibling } from '../../core/operations.js';
import type { TopologyChange } from '../../core/rebalance/topology-views.js';
import type {
  ListedReply,
  RepairReply,
  RepairRequestBody,
} from '../../core/repair/repair-messages.js';
import type { RepairScope } from '../../core/repair/repair-views.js';
import type { ScanResult } from '../../core/scan/scan-messages.js';
import type { LoginCalls } from '../../core/security/login-calls.js';
import type { Requester } from '../../core/security/requester.js';
import type { SecurityCalls } from '../../core/security/security-views.js';
import type { UserCalls } from '../../core/security/user-views.js';
import type { PartitionSnapshot } from '../../core/snapshot.js';
import type { WatchTick } from '../../core/views/event-views.js';
import type { NamespaceChange } from '../../core/views/namespace-views.js';
import type { TraceView } from '../../core/views/trace-views.js';
import type * as Peer from '../../generated/kv/peer/v1/peer.js';
import type * as Admin from '../../generated/kv/v1/admin.js';
import type * as Kv from '../../generated/kv/v1/kv.js';
import type { LoginsService } from '../../generated/kv/v1/logins.js';
import type { RestoreService } from '../../generated/kv/v1/restore.js';
import type { SecurityService } from '../../generated/kv/v1/security.js';
import type { UsersService } from '../../generated/kv/v1/users.js';

// TypeScript accepts a view with more fields than its message, and the encoder then drops them.
// This file has only types. It fails to compile with the path of each such field.

/** A value whose fields, if it has any, do not map to those of a message. */
type Opaque =
  | string
  | number
  | bigint
  | boolean
  | ArrayBufferView
  | ReadonlyMap<unknown, unknown>
  | KvError;

/** The element of a list or a map, or else the value itself. */
type Item<T> = T extends readonly (infer Element)[]
  ? Element
  : string extends keyof T
    ? T[string & keyof T]
    : T;

type Camel<Name> = Name extends `${infer Head}-${infer Tail}`
  ? `${Head}${Capitalize<Camel<Tail>>}`
  : Name;

/** The paths of the fields that `View` has at any depth, and `Message` lacks. */
type Lacking<View, Message, Path extends string> = View extends Opaque | undefined
  ? never
  : [Message] extends [Opaque]
    ? never
    : {
        [Key in keyof View & string]-?: Key extends keyof Message
          ? Lacking<Item<View[Key]>, Item<NonNullable<Message[Key]>>, `${Path}.${Key}`>
          : `${Path}.${Key}`;
      }[keyof View & string];

/** Compares each member of a union with the case of a `oneof` that is named after its `kind`. */
type InCases<
  View,
  Message extends { readonly body?: unknown },
  Path extends string,
> = View extends {
  readonly kind: infer Kind extends string;
}
  ? Extract<Message['body'], { readonly $case: Camel<Kind> }> extends infer Case
    ? [Case] extends [never]
      ? `${Path}.${Kind}`
      : Case extends { readonly value: infer Value }
        ? Lacking<Omit<View, 'kind'>, Value, `${Path}.${Kind}`>
        : never
    : never
  : never;

/** Compares a method's arguments with its request, and its result with its response. */
type InCall<Call, Method, Path extends string> = [Call, Method] extends [
  (...args: infer Args) => Promise<infer Result>,
  {
    readonly requestDeserialize: (bytes: Buffer) => infer Request;
    readonly responseDeserialize: (bytes: Buffer) => infer Response;
  },
]
  ? | Lacking<Exclude<Args[number], Requester>, Request, `${Path}()`>
    | Lacking<Result, Response, Path>
  : Path;

/** Compares all the calls of an interface. `Names` gives the methods that a service names otherwise. */
type InCalls<Calls, Service, Names = object> = {
  [Name in keyof Calls & string]-?: InCall<
    NonNullable<Calls[Name]>,
    Service[(Name extends keyof Names ? Names[Name] : Name) & keyof Service],
    Name
  >;
}[keyof Calls & string];

type AllLacking = [
  InCalls<
    Omit<AdminCalls, 'users' | 'security' | 'restore' | 'watch' | 'events'>,
    typeof Admin.AdminService
  >,
  InCall<
    (
      ...args: Parameters<AdminCalls['events']>
    ) => Promise<{ events: Awaited<ReturnType<AdminCalls['events']>> }>,
    (typeof Admin.AdminService)['events'],
    'events'
  >,
  InCalls<UserCalls, typeof UsersService, { list: 'listUsers'; change: 'changeUser' }>,
  InCalls<SecurityCalls, typeof SecurityService>,
  InCalls<LoginCalls, typeof LoginsService, { check: 'checkLogin'; recheck: 'recheckLogins' }>,
  InCalls<
    RestoreCalls,
    typeof RestoreService,
    { mark: 'markRestore'; change: 'changeRestore'; load: 'loadRecords' }
  >,
  InCases<Core.ControlRequest, Peer.ControlRequest, 'control()'>,
  InCases<Core.ControlReply, Peer.ControlReply, 'control'>,
  InCases<Core.MetaRequest, Peer.MetaRequest, 'meta()'>,
  InCases<Core.MetaReply, Peer.MetaResponse, 'meta'>,
  InCases<RepairRequestBody, Peer.RepairRequest, 'replica()'>,
  // A listing contains further listings, so the comparison would not end.
  InCases<
    Exclude<RepairReply, ListedReply> | Omit<ListedReply, 'more'>,
    Peer.RepairResponse,
    'replica'
  >,
  Lacking<Core.Hello, Peer.Hello, 'hello'>,
  Lacking<WatchTick, Admin.WatchTick, 'tick'>,
  Lacking<ScanResult, Kv.ScanResponse, 'scan'>,
  Lacking<ChangesResult, Kv.ChangesResponse, 'changes'>,
  Lacking<PartitionSnapshot, Kv.Snapshot, 'snapshot'>,
  Lacking<TraceView, Kv.Trace, 'trace'>,
  Lacking<ReplicaReport, Kv.ReplicaReply, 'replica'>,
  Lacking<FailedCondition, Kv.FailedCondition, 'condition'>,
  Lacking<LoadProgress, Kv.LoadProgress, 'loading'>,
  // A converter moves these within their messages, so the comparisons above do not reach them.
  Lacking<TopologyChange, Admin.ChangeTopologyRequest, 'topologyChange'>,
  Lacking<RepairScope, Admin.RepairRequest, 'repairScope'>,
  Lacking<
    Extract<NamespaceChange, { action: 'create' }>['namespace'],
    Admin.ChangeNamespaceRequest,
    'newNamespace'
  >,
  Lacking<Core.AdminCall, Peer.AdminCall, 'adminCall'>,
  Lacking<HotCountsQuery, Peer.HotCountsRequest, 'hotCountsQuery'>,
  Lacking<Sibling, Kv.Sibling, 'sibling'>,
][number];

/** Fields that a converter sends under another name, or in another place. */
type SentOtherwise =
  | 'status().complete'
  | 'repair().scope'
  | 'changeNamespace().namespace'
  | 'newNamespace.mode'
  | 'changeTopology().change'
  | 'topologyChange.isForgotten'
  | 'tombstones.namespaces.isCounted'
  | 'changes.isCaughtUp'
  | `${'changes.changes' | 'scan.entries'}.siblings.${keyof Sibling}`
  | `meta().${'admin.call' | 'hot-counts.query'}`
  | 'meta.promised.accepted'
  | `replica().${'apply.copies.savedBytes' | 'apply.drops.digest' | 'complete.watermarkMs'}`
  | `replica().${'mend.since' | 'settle.watermarks' | 'sums'}`
  | 'replica.begun.expired.value'
  | `replica.${'begun.watermarks' | 'fetched.records' | 'hashes' | 'sums'}`
  | `replica.${'listed.copies.digest' | 'listed.watermarkMs' | 'scanned.copies.savedBytes'}`;

/** Fields that are not meant to be sent. */
type NotSent = 'meta().join.authenticate' | `${string}.report.${'notUp' | 'sightings.hasLeft'}`;

type None<Paths extends never> = Paths;

/** If this fails, add the field that the error names to its message in `proto/`, or list it above. */
export type FieldsThatWouldVanish = None<Exclude<AllLacking, SentOtherwise | NotSent>>;
