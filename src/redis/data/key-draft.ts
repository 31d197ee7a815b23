import { keyRefusal } from '../../core/size-refusals.js';
import type { KeyState } from '../../core/snapshot.js';
import { originOf } from '../../core/version/origin.js';
import { byteText } from '../../stdx/byte-text.js';
import { allSteps, type Steps } from '../../stdx/steps.js';
import { isErrorReply, type Reply } from '../reply.js';
import { failureReply } from './failure-reply.js';
import { workBytesOf } from './stored-value.js';

/** The reply of a command, or the steps that lead to it. */
export type Applied = Reply | Steps<Reply>;

/** A live key. */
export interface Entry {
  /** The value as it is stored; see `stored-value.ts`. */
  readonly stored: Uint8Array;
  readonly expiry: Expiry;
  /** The age of its content; see `core/version/origin.ts`. By default, that of all that its command read. */
  readonly originMs?: number | undefined;
}

/** The origin of a value that builds on nothing stored. */
export const NEW_CONTENT = Infinity;

/** `after` counts from the commit. `default` is the namespace's time to live, if it has one. */
export type Expiry =
  | { readonly kind: 'never' | 'default' }
  | { readonly kind: 'at'; readonly atMs: number }
  | { readonly kind: 'after'; readonly ttlMs: number };

export const NEVER: Expiry = { kind: 'never' };
export const DEFAULT_EXPIRY: Expiry = { kind: 'default' };

const NO_VALUE = new Uint8Array(0);

/** Returns what a key holds by a snapshot. A value that was not read is empty. */
export function entryOf({ found, value, version, expiresAtMs }: KeyState): Entry | undefined {
  if (!found) return undefined;
  const expiry = expiresAtMs === undefined ? NEVER : ({ kind: 'at', atMs: expiresAtMs } as const);
  return { stored: value ?? NO_VALUE, expiry, originMs: version && originOf(version) };
}

/** A write of one key. Without an entry, it is a delete. */
export interface Change {
  readonly key: Uint8Array;
  readonly entry: Entry | undefined;
}

/** Some keys at one instant. It is plain data, so a worker thread can receive it. */
export interface KeyDraftBasis {
  /** The cluster's time. */
  readonly nowMs: number;
  readonly defaultTtlMs: number | undefined;
  /** The keys that were read, by `byteText`. A missing key maps to undefined. */
  readonly entries: ReadonlyMap<string, Entry | undefined>;
}

/** Collects the writes of commands on top of a basis, which it never changes. */
export class KeyDraft {
  readonly basis: KeyDraftBasis;
  /** The last write of each key, by `byteText`. */
  readonly changes = new Map<string, Change>();
  /** A measure of processor time: the bytes that commands may have walked over or copied. */
  workBytes = 0;
  /** The bytes of all values that were set. */
  writtenBytes = 0;
  /** The writes of the running command. */
  readonly #pending = new Map<string, Change>();
  readonly #isScript: boolean;
  /** The earliest origin that the running command has read, and that a script read before it. */
  #readMs = NEW_CONTENT;
  #scriptReadMs = NEW_CONTENT;

  /** A script can carry content from any command to a later one. */
  constructor(basis: KeyDraftBasis, { isScript = false } = {}) {
    this.basis = basis;
    this.#isScript = isScript;
  }

  /** Runs a command. If it fails, or sets an invalid key, it changes nothing. */
  run<A>(apply: (draft: KeyDraft, args: A) => Applied, args: A): Reply {
    const applied = this.#begin(apply, args);
    return this.#end(isSteps(applied) ? allSteps(applied) : applied);
  }

  /** Like `run`, but yields during a long command. Nothing else may use the draft meanwhile. */
  *steps<A>(apply: (draft: KeyDraft, args: A) => Applied, args: A): Steps<Reply> {
    const applied = this.#begin(apply, args);
    return this.#end(isSteps(applied) ? yield* applied : applied);
  }

  #begin<A>(apply: (draft: KeyDraft, args: A) => Applied, args: A): Applied {
    if (this.#isScript) this.#scriptReadMs = Math.min(this.#scriptReadMs, this.#readMs);
    this.#readMs = NEW_CONTENT;
    return apply(this, args);
  }

  #end(result: Reply): Reply {
    let reply = result;
    if (this.#pending.size === 0) return reply;
    for (const { key } of this.#pending.values()) {
      const refusal = keyRefusal(key);
      if (refusal !== undefined) reply = failureReply(refusal);
    }
    if (!isErrorReply(reply))
      for (const [name, change] of this.#pending) this.changes.set(name, change);
    this.#pending.clear();
    return reply;
  }

  get(key: Uint8Array): Entry | undefined {
    const name = byteText(key);
    const change = this.#pending.get(name) ?? this.changes.get(name);
    const entry = change === undefined ? this.basis.entries.get(name) : change.entry;
    this.workBytes += entry === undefined ? 0 : workBytesOf(entry.stored);
    this.#readMs = Math.min(this.#readMs, entry?.originMs ?? NEW_CONTENT);
    return entry;
  }

  /** Whether a key is known to be missing. The key of an unconditional set is not read. */
  isMissing(key: Uint8Array): boolean {
    return this.get(key) === undefined && this.basis.entries.has(byteText(key));
  }

  /** Writes a key, or deletes it. Only a command inside `run` may call this. */
  set(key: Uint8Array, entry: Entry | undefined): void {
    this.workBytes += entry === undefined ? 0 : workBytesOf(entry.stored);
    this.writtenBytes += entry?.stored.length ?? 0;
    const originMs = Math.min(entry?.originMs ?? this.#readMs, this.#scriptReadMs);
    const dated = entry && { stored: entry.stored, expiry: entry.expiry, originMs };
    this.#pending.set(byteText(key), { key, entry: dated });
  }

  /** Returns when an expiry ends if the draft commits now, or undefined if it never does. */
  endOf(expiry: Expiry): number | undefined {
    if (expiry.kind === 'at') return expiry.atMs;
    if (expiry.kind === 'never') return undefined;
    const ttlMs = expiry.kind === 'after' ? expiry.ttlMs : this.basis.defaultTtlMs;
    return ttlMs === undefined ? undefined : this.basis.nowMs + ttlMs;
  }
}

function isSteps(applied: Applied): applied is Steps<Reply> {
  return typeof applied === 'object' && applied !== null && 'next' in applied;
}
