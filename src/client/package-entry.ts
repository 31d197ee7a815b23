/**
 * The public API of `import ... from 'kv'`. The build also exports every type that these
 * mention: see `scripts/build/publish-types.mjs`.
 */
export { KvClient } from './client.js';
export type { ClientOptions, ReadOptions, ReadResult } from './client.js';
export type { AddResult, TransactResult, WriteOptions, WriteResult } from './client.js';
export type { AppendedKey } from './appended-key.js';
export type { BytesLike } from './input/arguments.js';
export type { SecurityOptions, TlsOptions } from './credentials.js';
export type { Change, ChangesOptions, ChangesPage, Feed } from './feed.js';
export type { FoundValue, GetResult, NoValue } from './get-result.js';
export { connect } from './grpc/connect.js';
export type { ConnectOptions, Endpoints } from './grpc/connect.js';
export { GrpcClientTransport } from './grpc/grpc-client-transport.js';
export { systemEnv } from './grpc/system-env.js';
export type { SystemEnv } from './grpc/system-env.js';
export { KvManyError } from './operations/many-keys.js';
export type { KeyFailure } from './operations/many-keys.js';
export { mergeCounters, mergeMax, mergeUnion, sumCounters } from './merges.js';
export type { Merge } from './merges.js';
export type { ClientStats } from './operations/dispatcher.js';
export type {
  ConsistencyLevel,
  DeleteOptions,
  GetOptions,
  PutOptions,
  TransactOptions,
} from './options.js';
export type { ScanEntry } from './scan-entry.js';
export type { Scan, ScanOptions, ScanPage } from './scan.js';
export type { Snapshot, SnapshotOptions } from './snapshot.js';
export type {
  ConditionInput,
  RangeConditionInput,
  TransactionInput,
  WriteInput,
} from './input/transaction-input.js';
export type { TransactionScope } from './transaction.js';
export type { Endpoint, OperationMessage } from './transport.js';
export { compareVersions, formatVersion, parseVersion } from './versions.js';
export type { Version } from '../core/version/version.js';
export { KvError } from '../core/errors.js';
export type {
  ErrorCode,
  FailedCondition,
  LimitScope,
  Outcome,
  ReplicaReport,
} from '../core/errors.js';
