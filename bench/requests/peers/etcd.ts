import { Client, credentials } from '@grpc/grpc-js';
import { ProtoReader } from '../../../src/rpc/wire/proto-reader.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { freePorts, needProgram, Servers, type SerialContender } from './contender.js';

const TIMEOUT_MS = 10_000;
/** Field numbers of etcd's messages. A put and a range have their key in field 1, and a put its value in 2. */
const RANGE_KVS = 2;
const TXN = { compare: 1, success: 2, succeeded: 2, responses: 3 };
const OP = { range: 1, put: 2 };
const COMPARE = { result: 1, target: 2, key: 3, revision: 6 };
const KEY_VALUE = { revision: 3, value: 5 };
const BY_REVISION = 2;
const GREATER = 1;

export interface Etcd extends SerialContender {
  /** Moves an amount from the first account to the second. Balances are decimal text. */
  transfer(keys: readonly [Uint8Array, Uint8Array], amount: number): Promise<void>;
}

type Call = (method: string, request: Buffer) => Promise<Buffer>;

const same = (bytes: Buffer): Buffer => bytes;

/** Three etcd members with default settings: synced writes and linearizable reads. */
export async function startEtcd(): Promise<Etcd> {
  needProgram('etcd', 'install it, for example with apt install etcd-server');
  const servers = new Servers();
  const urls = (await freePorts(6)).map((port) => `http://127.0.0.1:${port}`);
  const members = [0, 1, 2].map((i) => ({ name: `e${i}`, client: urls[i]!, peer: urls[i + 3]! }));
  for (const { name, client, peer } of members)
    servers.start('etcd', [
      ...['--name', name, '--quota-backend-bytes', String(8 * 1024 ** 3)],
      ...['--listen-client-urls', client, '--advertise-client-urls', client],
      ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
      ...['--initial-cluster', members.map((one) => `${one.name}=${one.peer}`).join()],
    ]);
  await servers.logged('ready to serve client requests', members.length);
  const clients = members.map(
    ({ client }) =>
      new Client(new URL(client).host, credentials.createInsecure(), {
        'grpc.enable_http_proxy': 0,
      }),
  );
  let calls = 0;
  const call: Call = (method, request) =>
    new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + TIMEOUT_MS };
      clients[calls++ % clients.length]!.makeUnaryRequest(
        `/etcdserverpb.KV/${method}`,
        same,
        same,
        request,
        options,
        (error, reply) => {
          if (reply === undefined) reject(error ?? new Error('etcd sent no response'));
          else resolve(reply);
        },
      );
    });
  return {
    pids: servers.pids,
    put: (key, value) => call('Put', message([1, key], [2, value])),
    get: async (key) => fieldsAt(await call('Range', message([1, key])), [RANGE_KVS]).length > 0,
    replace: (key, value) => replace(call, key, value),
    transfer: (keys, amount) => transfer(call, keys, amount),
    stop: async () => {
      for (const client of clients) client.close();
      await servers.stop();
    },
  };
}

/** A missing key has the revision 0. */
async function replace(call: Call, key: Uint8Array, value: Uint8Array): Promise<boolean> {
  const exists = message(
    [COMPARE.result, GREATER],
    [COMPARE.target, BY_REVISION],
    [COMPARE.key, key],
    [COMPARE.revision, 0],
  );
  const put = message([OP.put, message([1, key], [2, value])]);
  const reply = await call('Txn', message([TXN.compare, exists], [TXN.success, put]));
  return numberAt(reply, TXN.succeeded) === 1;
}

/** Reads both accounts in one call, and writes them in another unless one has changed. */
async function transfer(
  call: Call,
  keys: readonly [Uint8Array, Uint8Array],
  amount: number,
): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  const ranges = keys.map((key) => message([TXN.success, message([OP.range, message([1, key])])]));
  while (performance.now() < deadlineMs) {
    const read = await call('Txn', Buffer.concat(ranges));
    const accounts = fieldsAt(read, [TXN.responses, OP.range, RANGE_KVS]).map(accountOf);
    if (accounts.length < keys.length) throw new Error('an account is missing');
    if (accounts[0]!.balance < amount) throw new Error('an account is empty');
    const parts = accounts.map(({ balance, revision }, at) => {
      const key = keys[at]!;
      const value = Buffer.from(String(balance + (at === 0 ? -amount : amount)));
      const unchanged = message(
        [COMPARE.target, BY_REVISION],
        [COMPARE.key, key],
        [COMPARE.revision, revision],
      );
      const put = message([OP.put, message([1, key], [2, value])]);
      return message([TXN.compare, unchanged], [TXN.success, put]);
    });
    if (numberAt(await call('Txn', Buffer.concat(parts)), TXN.succeeded) === 1) return;
  }
  throw new Error('a transfer conflicted until it timed out');
}

function accountOf(keyValue: Uint8Array): { readonly balance: number; readonly revision: number } {
  const [value = []] = fieldsAt(keyValue, [KEY_VALUE.value]);
  const balance = Number(Buffer.from(value).toString());
  return { balance, revision: numberAt(keyValue, KEY_VALUE.revision) };
}

function message(...fields: readonly (readonly [field: number, Uint8Array | number])[]): Buffer {
  const bytesOf = (value: Uint8Array | number): number =>
    typeof value === 'number' ? 0 : value.length;
  const writer = new ProtoWriter(fields.reduce((sum, [, value]) => sum + bytesOf(value), 64));
  for (const [field, value] of fields)
    if (typeof value === 'number') writer.uintAlways(field, value);
    else writer.bytes(field, value);
  return writer.finish();
}

/** Returns every value at a path of nested fields. */
function fieldsAt(bytes: Uint8Array, [field, ...rest]: readonly number[]): Uint8Array[] {
  if (field === undefined) return [bytes];
  const found: Uint8Array[] = [];
  const reader = new ProtoReader(bytes);
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag())
    if (tag >>> 3 === field) found.push(...fieldsAt(reader.view(), rest));
    else reader.skip();
  return found;
}

function numberAt(bytes: Uint8Array, field: number): number {
  const reader = new ProtoReader(bytes);
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag >>> 3 === field) return reader.uint();
    reader.skip();
  }
  return 0;
}
