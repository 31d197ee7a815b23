import type { KvError } from '../../../src/core/errors.js';
import type {
  DataReply,
  DataRequest,
  Hello,
  ReadRequest,
  WriteRequest,
} from '../../../src/core/messages.js';
import { METADATA_FORMAT } from '../../../src/core/metadata/cluster-metadata.js';
import type { RepairReply, RepairRequest } from '../../../src/core/repair/repair-messages.js';
import { RECORD_OVERHEAD } from '../../../src/core/version/record-codec.js';
import type { DataCall, PeerAddress, PeerHandler } from '../../../src/env/transport.js';

/** The timestamp of every reply. */
export const STAMP = { ms: 1_767_225_600_123, logical: 7 };
const KEY = Uint8Array.of(1, 2, 3);

/** A node that records the requests it receives. */
export class ScriptedPeer implements PeerHandler {
  readonly name: string;
  readonly seen: ({ from: Hello } & DataCall)[] = [];
  readonly refusals: { address: PeerAddress; error: KvError }[] = [];
  refuse: KvError | undefined;
  /** If undefined, the node never replies. */
  reply: ((request: DataRequest, call: DataCall) => DataReply | undefined) | undefined = () => ({
    kind: 'written',
    stamp: STAMP,
  });
  controlError: KvError | undefined;
  readonly requests: RepairRequest[] = [];
  repairReply: RepairReply = {
    kind: 'applied',
    queuedBytes: 0,
    clients: { state: 'none', pressure: 0 },
  };

  constructor(name: string) {
    this.name = name;
  }

  hello = (): Hello => ({
    clusterId: 'c1',
    nodeId: this.name.padStart(16, '0'),
    name: this.name,
    boot: 3,
    nonce: '00000000000000aa',
    sequence: 42,
    wireMin: 1,
    wireMax: 1,
    format: METADATA_FORMAT,
  });

  admit(): KvError | undefined {
    return this.refuse;
  }

  data(...[from, call, done]: Parameters<PeerHandler['data']>): void {
    this.seen.push({ from, ...call });
    const reply = this.reply?.(call.request, call);
    if (reply !== undefined) done(reply);
  }

  async control(): ReturnType<PeerHandler['control']> {
    if (this.controlError !== undefined) throw this.controlError;
    return { kind: 'alive', wallMs: 17 };
  }

  async meta(...[, request]: Parameters<PeerHandler['meta']>): ReturnType<PeerHandler['meta']> {
    if (this.controlError !== undefined) throw this.controlError;
    if (request.kind === 'pull') return { kind: 'behind', epoch: request.after };
    return { kind: 'ok' };
  }

  async repair(
    ...[, request]: Parameters<PeerHandler['repair']>
  ): ReturnType<PeerHandler['repair']> {
    if (this.controlError !== undefined) throw this.controlError;
    this.requests.push(request);
    return this.repairReply;
  }

  refused(address: PeerAddress, error: KvError): void {
    this.refusals.push({ address, error });
  }
}

/** Returns a write request with a record of `size` bytes. */
export const write = (size = RECORD_OVERHEAD.plain, key = KEY): WriteRequest => ({
  kind: 'write',
  epoch: 5,
  namespace: 1,
  key,
  record: new Uint8Array(size).fill(9),
  repair: false,
});

/** A read of the same key. */
export const read: ReadRequest = {
  kind: 'read',
  epoch: 5,
  namespace: 1,
  key: KEY,
  mode: 'value',
  stamp: STAMP,
};
