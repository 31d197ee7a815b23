import { formatAddress } from '../../stdx/address.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import { errorReply, mapReply, OK, type Reply } from '../reply.js';
import { container, type CommandContext, type ListenerCommand } from './listener-command.js';
import type { ListenerAddress } from './listener.js';

interface Named extends ListenerAddress {
  readonly id: string;
}

/** What one client is told. The first listener is its master, and `own` may be none of them. */
interface Shard {
  readonly listeners: readonly Named[];
  readonly own: Named;
}

const group = 'cluster';
const SLOTS = 16_384;
/** Some clients dial every listener that they learn of. */
const NAMED_MAX = 3;
/** These choose their mode by our reply. Cluster mode would end their commands across hash tags. */
const PROBING_LIBRARIES = ['rueidis', 'valkey'];
const NO_CLUSTER = errorReply('ERR This instance has cluster support disabled');

/**
 * Describes one shard with all slots, so that clients in cluster mode find other listeners. With
 * several shards, they would send SCAN to each master, and get every key from each.
 */
export const CLUSTER_COMMANDS: readonly ListenerCommand[] = [
  container(
    { name: 'cluster', group },
    Object.entries({ slots, shards, nodes, info, myid }).map(([name, describe]) => ({
      name,
      arity: 2,
      run: (context: CommandContext) =>
        PROBING_LIBRARIES.includes(context.client.libraryName)
          ? NO_CLUSTER
          : describe(shardOf(context)),
    })),
  ),
  { name: 'readonly', arity: 1, group, flags: ['fast'], run: () => OK },
  { name: 'readwrite', arity: 1, group, flags: ['fast'], run: () => OK },
];

/** Ranks by rendezvous hashing: all listeners agree, and a failure moves only its own clients. */
function shardOf({ client, listener }: CommandContext): Shard {
  const { own = addressOf(client.parts.localAddress), ready = [] } = listener.peers?.() ?? {};
  const seed = murmur3_x86_32(utf8Encode(addressOf(client.parts.address).host), 0);
  const listeners = (ready.length > 0 ? ready : [own])
    .map((address) => ({ address, rank: hashOf(address, seed) }))
    .sort((a, b) => a.rank - b.rank)
    .slice(0, NAMED_MAX)
    .map(({ address }) => named(address));
  return { listeners, own: named(own) };
}

/** A socket on `[::]` shows an IPv4 address with a prefix. */
function addressOf(text: string): ListenerAddress {
  const colon = text.lastIndexOf(':');
  const host = text.slice(0, colon).replace(/^\[(?:::ffff:(?=\d+\.))?|\]$/g, '');
  return { host, port: Number(text.slice(colon + 1)) };
}

function hashOf(address: ListenerAddress, seed: number): number {
  return murmur3_x86_32(utf8Encode(formatAddress(address)), seed);
}

/** The id follows from the address, so the workers of a router share it. */
function named(address: ListenerAddress): Named {
  const words = [1, 2, 3, 4, 5].map((seed) => hashOf(address, seed).toString(16).padStart(8, '0'));
  return { id: words.join(''), ...address };
}

function slots({ listeners }: Shard): Reply {
  const rows = listeners.map(({ host, port, id }) => [utf8Encode(host), port, utf8Encode(id)]);
  return [[0, SLOTS - 1, ...rows.map((row) => [...row, mapReply({})])]];
}

function shards({ listeners }: Shard): Reply {
  const rows = listeners.map(({ host, port, id }, at) => {
    const state = { role: at === 0 ? 'master' : 'replica', 'replication-offset': 1 };
    return mapReply({ id, port, ip: host, endpoint: host, ...state, health: 'online' });
  });
  return [mapReply({ slots: [0, SLOTS - 1], nodes: rows })];
}

/** Clients expect the answering listener among the known nodes. */
function known({ listeners, own }: Shard): readonly Named[] {
  return listeners.some(({ id }) => id === own.id) ? listeners : [...listeners, own];
}

function nodes(shard: Shard): Reply {
  const lines = known(shard).map(({ host, port, id }, at, all) => {
    const start = `${id} ${host}:${port}@0 ${id === shard.own.id ? 'myself,' : ''}`;
    return at === 0
      ? `${start}master - 0 0 1 connected 0-${SLOTS - 1}\n`
      : `${start}slave ${all[0]!.id} 0 0 1 connected\n`;
  });
  return { kind: 'verbatim', text: lines.join('') };
}

function info(shard: Shard): Reply {
  const lines = Object.entries({
    state: 'ok',
    slots_assigned: SLOTS,
    slots_ok: SLOTS,
    slots_pfail: 0,
    slots_fail: 0,
    known_nodes: known(shard).length,
    size: 1,
    current_epoch: 1,
    my_epoch: 1,
  }).map(([name, value]) => `cluster_${name}:${value}\r\n`);
  return { kind: 'verbatim', text: lines.join('') };
}

function myid({ own }: Shard): Reply {
  return utf8Encode(own.id);
}
