import { Client, credentials } from '@grpc/grpc-js';
import { ProtoReader } from '../../../src/rpc/wire/proto-reader.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { freePorts, needProgram, Servers, type Contender } from './contender.js';

const TIMEOUT_MS = 10_000;
/** The tag of `RangeResponse.kvs`. */
const KVS_TAG = 18;

const same = (bytes: Buffer): Buffer => bytes;

/** Three etcd members with default settings: synced writes and linearizable reads. */
export async function startEtcd(): Promise<Contender> {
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
  const call = (method: string, key: Uint8Array, value?: Uint8Array): Promise<Buffer> =>
    new Promise((resolve, reject) => {
      const writer = new ProtoWriter(64 + key.length + (value?.length ?? 0));
      writer.bytes(1, key);
      if (value !== undefined) writer.bytes(2, value);
      const options = { deadline: Date.now() + TIMEOUT_MS };
      clients[calls++ % clients.length]!.makeUnaryRequest(
        `/etcdserverpb.KV/${method}`,
        same,
        same,
        writer.finish(),
        options,
        (error, reply) => {
          if (reply === undefined) reject(error ?? new Error('etcd sent no response'));
          else resolve(reply);
        },
      );
    });
  return {
    pids: servers.pids,
    put: (key, value) => call('Put', key, value),
    get: async (key) => hasValue(await call('Range', key)),
    stop: async () => {
      for (const client of clients) client.close();
      await servers.stop();
    },
  };
}

function hasValue(response: Buffer): boolean {
  const reader = new ProtoReader(response);
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === KVS_TAG) return true;
    reader.skip(tag);
  }
  return false;
}
