import { canonicalLevel } from '../../core/consistency-level.js';
import type { Lifetime } from '../../core/version/time-to-live.js';
import { keepShapes } from '../../stdx/keep-shapes.js';
import type { ClientOptions, GetOptions, PutOptions, ReadOptions } from '../options.js';

export type Defaults = Pick<ClientOptions, 'namespace' | 'level'>;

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

  constructor(kind: Kind, key: Uint8Array, options: ReadOptions, defaults: Defaults) {
    this.kind = kind;
    this.key = key;
    this.namespace = options.namespace ?? defaults.namespace ?? 'default';
    this.level = canonicalLevel(options.level ?? defaults.level ?? '');
    this.trace = options.trace ?? false;
  }
}

export class ReadRequest extends KeyRequest<'get' | 'exists'> {
  readonly maxStaleMs: number | undefined;

  constructor(kind: 'get' | 'exists', key: Uint8Array, options: GetOptions, defaults: Defaults) {
    super(kind, key, options, defaults);
    this.maxStaleMs = options.maxStaleMs ?? undefined;
  }
}

/** The version is assigned when the write is sent. */
export class DeleteRequest extends KeyRequest<'delete'> {
  readonly version = undefined;
  context: Uint8Array | undefined = undefined;

  constructor(key: Uint8Array, options: PutOptions, defaults: Defaults) {
    super('delete', key, options, defaults);
  }
}

export class PutRequest extends KeyRequest<'put'> {
  readonly version = undefined;
  context: Uint8Array | undefined = undefined;
  readonly value: Uint8Array;
  readonly ttlMs: number | undefined;
  readonly expiresAtMs: Lifetime['expiresAtMs'];

  constructor(key: Uint8Array, value: Uint8Array, options: PutOptions, defaults: Defaults) {
    super('put', key, options, defaults);
    this.value = value;
    this.ttlMs = options.ttlMs ?? undefined;
    this.expiresAtMs = options.expiresAtMs ?? undefined;
  }
}

const NO_BYTES = new Uint8Array(0);
keepShapes(
  new ReadRequest('get', NO_BYTES, {}, {}),
  new DeleteRequest(NO_BYTES, {}, {}),
  new PutRequest(NO_BYTES, NO_BYTES, {}, {}),
);
