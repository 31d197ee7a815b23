import type { DataReply, DataRequest } from '../../core/messages.js';
import type { SerialReplyBody } from '../../core/serial/serial-messages.js';
import { setOf } from '../../core/siblings/set-codec.js';
import { DATA_PREFIX, decodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../../core/version/record-codec.js';
import { formatVersion } from '../../core/version/version.js';
import type { BatchOperation, Storage } from '../../env/storage.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import { utf8Decode, utf8Encode, equalBytes } from '../../stdx/bytes.js';
import type { NodeRun } from '../node-run.js';
import { delegating, withHandler } from './handler-tap.js';
import { replacing } from './replacing.js';
import type { Timeline } from './timeline.js';

/** Logs every node's requests, replies and writes for one key to the event log. */
export class KeyWatch {
  readonly #key: Uint8Array;
  readonly #timeline: Timeline;
  /** Pending peer requests for the key, by node. */
  readonly #pending = new Map<string, number>();

  constructor(key: string, timeline: Timeline) {
    this.#key = utf8Encode(key);
    this.#timeline = timeline;
  }

  /** Wraps a node's env to observe the key. */
  watch(run: NodeRun, env: MeasuredEnv): MeasuredEnv {
    const { name } = run.machine;
    // Requests to an earlier process will never get a reply.
    this.#pending.set(name, 0);
    const transport = withHandler(env.transport, (handler) => ({
      ...delegating(handler),
      data: (from, call, done) => {
        if (call.forwardTo !== undefined || !equalBytes(call.request.key, this.#key)) {
          handler.data(from, call, done);
          return;
        }
        this.#count(name, 1);
        handler.data(from, call, (reply) => {
          this.#count(name, -1);
          const description = `is asked by ${from.name} ${describeRequest(call.request)}`;
          this.#timeline.add(name, `${description}: ${describeReply(reply)}`);
          done(reply);
        });
      },
    }));
    const open: MeasuredEnv['records']['open'] = (options) =>
      observed(env.records.open(options), (storage) => {
        // Change the storage in place, because returning a wrapper would take an `await`.
        Object.assign(storage, this.#watchStorage(name, replacing(storage, {})));
      });
    return { ...env, transport, records: replacing(env.records, { open }) };
  }

  #count(name: string, by: number): void {
    this.#pending.set(name, (this.#pending.get(name) ?? 0) + by);
  }

  #watchStorage(name: string, storage: Storage): Pick<Storage, 'get' | 'write'> {
    return {
      get: (key) => {
        const value = storage.get(key);
        const see = (found: Uint8Array | undefined): void => this.#logRead(name, key, found);
        if (value instanceof Promise) return observed(value, see);
        see(value);
        return value;
      },
      write: (batch, options) =>
        observed(storage.write(batch, options), () => {
          for (const operation of batch) this.#logWrite(name, operation);
        }),
    };
  }

  /** Logs a local read. A read for a peer is logged with the reply instead. */
  #logRead(name: string, key: Uint8Array, value: Uint8Array | undefined): void {
    if (!this.#isWatched(key) || (this.#pending.get(name) ?? 0) > 0) return;
    const found = value === undefined ? 'nothing' : describeRecord(decodeRecord(key, value));
    this.#timeline.add(name, `finds ${found} in its own store`);
  }

  #isWatched(key: Uint8Array): boolean {
    return key[0] === DATA_PREFIX && equalBytes(decodeDataKey(key).key, this.#key);
  }

  #logWrite(name: string, operation: BatchOperation): void {
    if (operation.type !== 'put' || !this.#isWatched(operation.key)) return;
    const record = decodeRecord(operation.key, operation.value);
    if (typeof record !== 'object') return;
    this.#timeline.add(name, `has stored ${describeRecord(record)}`);
  }
}

function describeRequest(request: DataRequest): string {
  if (request.kind === 'read') return `for its ${request.mode}`;
  if (request.kind === 'serial') {
    const { body } = request;
    return `to ${body.kind}${'ballot' in body ? ` ${formatVersion(body.ballot)}` : ''}`;
  }
  if (request.kind === 'assign') return 'to assign a dot';
  if (request.kind === 'discard') return 'to drop a corrupt record';
  return request.repair ? 'to apply a repair' : 'to write';
}

function describeReply(reply: DataReply): string {
  switch (reply.kind) {
    case 'superseded':
      return `superseded by ${formatVersion(reply.version)}`;
    case 'digest':
      return reply.digest === undefined ? 'nothing' : formatVersion(reply.digest.version);
    case 'value':
      return reply.record === undefined ? 'nothing' : 'its record';
    case 'serial':
      return describeSerial(reply.body);
    case 'fenced':
      return `fenced, it is at epoch ${reply.epoch}`;
    case 'failed':
      return `${reply.code}, ${reply.message}`;
    case 'written':
    case 'corrupt':
      return reply.kind;
  }
}

function describeSerial(body: SerialReplyBody): string {
  if (body.kind !== 'state') return body.kind;
  const { head, open } = body;
  return `head ${head ? formatVersion(head.version) : 'none'}, open ${open ? formatVersion(open.proposal.version) : 'none'}`;
}

function describeRecord(record: ReturnType<typeof decodeRecord>): string {
  if (typeof record !== 'object') return 'a corrupt record';
  if (isSetRecord(record)) {
    const values = setOf(record).values.map(({ value }) => valueText(value));
    return `the set [${values.join(', ')}] at ${formatVersion(record.version)}`;
  }
  const what = record.tombstone ? 'a tombstone' : valueText(record.value);
  return `${what} at ${formatVersion(record.version)}`;
}

function valueText(value: Uint8Array): string {
  const text = utf8Decode(value);
  const end = text.indexOf('|');
  return end < 0 ? text : text.slice(0, end);
}

/**
 * Observes a promise and returns it unchanged, because an extra `await` would reorder the node's
 * microtasks and change the trace. The node handles rejections.
 */
function observed<T>(promise: Promise<T>, see: (value: T) => void): Promise<T> {
  promise.then(see, () => undefined);
  return promise;
}
