import { canonicalLevel } from '../../core/consistency-level.js';
import type { Lifetime } from '../../core/version/time-to-live.js';
import { keepShapes } from '../../stdx/keep-shapes.js';
import type { ClientOptions, GetOptions, ReadOptions, ValueOptions } from '../options.js';

export type Defaults = Pick<ClientOptions, 'namespace' | 'level'>;

/** The options of a call, and those of its client. */
interface Given<Options> {
  readonly options: Options;
  readonly defaults: Defaults;
}

/**
 * A request for one key. What waits in the client's queue must not be a literal: once a backlog of
 * literals has outlived a scavenge, V8 allocates all later ones in the old generation (ADR 0015).
 */
class KeyRequest<Kind> {
  readonly kind: Kind;
  readonly key: Uint8Array;
  readonly namespace: string;
  readonly level: string;
  readonly trace: boolean;

  constructor(kind: Kind, key: Uint8Array, { options, defaults }: Given<ReadOptions>) {
    this.kind = kind;
    this.key = key;
    this.namespace = options.namespace ?? defaults.namespace ?? 'default';
    this.level = canonicalLevel(options.level ?? defaults.level ?? '');
    this.trace = options.trace ?? false;
  }
}

export class ReadRequest extends KeyRequest<'get' | 'exists'> {
  readonly maxStaleMs: number | undefined;

  constructor(kind: 'get' | 'exists', key: Uint8Array, given: Given<GetOptions>) {
    super(kind, key, given);
    this.maxStaleMs = given.options.maxStaleMs ?? undefined;
  }
}

/** The version is assigned when the write is sent. */
export class DeleteRequest extends KeyRequest<'delete'> {
  readonly version = undefined;
  context: Uint8Array | undefined = undefined;

  constructor(key: Uint8Array, given: Given<ReadOptions>) {
    super('delete', key, given);
  }
}

export class PutRequest extends KeyRequest<'put'> {
  readonly version = undefined;
  context: Uint8Array | undefined = undefined;
  readonly value: Uint8Array;
  readonly ttlMs: number | undefined;
  readonly expiresAtMs: Lifetime['expiresAtMs'];

  constructor(key: Uint8Array, value: Uint8Array, given: Given<ValueOptions>) {
    super('put', key, given);
    this.value = value;
    this.ttlMs = given.options.ttlMs ?? undefined;
    this.expiresAtMs = given.options.expiresAtMs ?? undefined;
  }
}

const NO_BYTES = new Uint8Array(0);
const NONE = { options: {}, defaults: {} };
export const SAMPLE_REQUESTS = [
  new ReadRequest('get', NO_BYTES, NONE),
  new DeleteRequest(NO_BYTES, NONE),
  new PutRequest(NO_BYTES, NO_BYTES, NONE),
] as const;
keepShapes(...SAMPLE_REQUESTS);
