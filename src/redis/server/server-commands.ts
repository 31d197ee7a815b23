import { SLOW_ENTRIES_MAX } from '../../core/views/slow-views.js';
import { within } from '../../env/within.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { wordOf } from '../data/commands/arguments.js';
import { compileGlob } from '../glob.js';
import { LISTENER_LIMITS } from '../listener-limits.js';
import { errorReply, isErrorReply, type Reply } from '../reply.js';
import { KeyPages, type Page } from './key-pages.js';
import { container, shown, type CommandContext, type ListenerCommand } from './listener-command.js';
import { REDIS_VERSION } from './listener.js';
import { PUBSUB_COMMANDS } from './pubsub-commands.js';
import { SLOWLOG_COMMAND } from './slowlog-command.js';

const group = 'server';
const EVERY_SECTION = ['default', 'all', 'everything'];
const PATTERNS_MAX = 128;

/** Every write is synced, and nothing is evicted. */
const CONFIG = {
  databases: String(LISTENER_LIMITS.databases),
  save: '',
  appendonly: 'yes',
  timeout: '0',
  maxmemory: '0',
  'maxmemory-policy': 'noeviction',
};

export const SERVER_COMMANDS: readonly ListenerCommand[] = [
  { name: 'info', arity: -1, group, flags: [], run: info },
  { name: 'time', arity: 1, group, flags: ['fast'], run: time },
  { name: 'role', arity: 1, group, flags: ['fast'], run: () => [utf8Encode('master'), 0, []] },
  container({ name: 'config', group }, [{ name: 'get', arity: -3, run: getConfig }]),
  SLOWLOG_COMMAND,
  ...PUBSUB_COMMANDS,
];

function time({ listener }: CommandContext): Reply {
  const nowMs = listener.clock.wallMs();
  return [Math.floor(nowMs / 1000), (nowMs % 1000) * 1000].map((part) => utf8Encode(String(part)));
}

function getConfig({ args, listener }: CommandContext): Reply {
  if (args.length > 2 + PATTERNS_MAX)
    return errorReply(`ERR CONFIG GET takes at most ${PATTERNS_MAX} patterns`);
  const globs = args
    .slice(2)
    .map((pattern) => compileGlob(utf8Encode(shown(pattern).toLowerCase())));
  const slowlog = listener.slow && {
    'slowlog-log-slower-than': String(1000 * listener.slow.targetMs),
    'slowlog-max-len': String(SLOW_ENTRIES_MAX),
  };
  const items = Object.entries({ ...CONFIG, ...slowlog })
    .map(([name, value]) => [utf8Encode(name), utf8Encode(value)] as const)
    .filter(([name]) => globs.some((glob) => !isErrorReply(glob) && glob.matches(name)));
  return { kind: 'map', items: items.flat() };
}

async function info(context: CommandContext): Promise<Reply> {
  const wanted = new Set(context.args.slice(1).map(wordOf));
  const wantsAll = wanted.size === 0 || EVERY_SECTION.some((word) => wanted.has(word));
  const isAsked = wanted.has('keyspace');
  const own = sectionsOf(context);
  const Keyspace = wantsAll || isAsked ? await keyspaceOf(context, isAsked) : {};
  const sections = Object.entries({ ...own, Keyspace })
    .filter(([title]) => wantsAll || wanted.has(title.toLowerCase()))
    .map(([title, fields]) => {
      const lines = Object.entries(fields).map(([name, value]) => `${name}:${value}\r\n`);
      return `# ${title}\r\n${lines.join('')}`;
    });
  return { kind: 'verbatim', text: sections.join('\r\n') };
}

/** Clients send INFO when they connect, so it waits for a count only if it names this section. */
async function keyspaceOf(
  { client, listener }: CommandContext,
  waits: boolean,
): Promise<Record<string, string>> {
  const { access, database } = client;
  const { clock, keyCounts, namespaces, settings } = listener;
  const readable = namespaces.filter(
    (name) => (access.modeOf(name) ?? 'siblings') !== 'siblings' && access.mayRead(name),
  );
  // A count outlives the connection, which a monitor closes at once.
  const reader = { listener, client: { access, database, isClosing: false } };
  async function* pagesOf(name: string): AsyncGenerator<Page> {
    yield* (await KeyPages.open(reader, 'read', name)).all();
  }
  for (const name of readable) keyCounts.follow(name, access.idOf(name));
  const counted = Promise.all(readable.map((name) => keyCounts.refresh(name, pagesOf(name))));
  if (waits) await within(clock, settings.timeoutMs, counted);
  const lines: Record<string, string> = {};
  for (const name of readable) {
    const count = keyCounts.known(name);
    if (count === undefined || count.keys === 0) continue;
    lines[`db${namespaces.indexOf(name)}`] =
      `keys=${count.keys},expires=${count.expiring},avg_ttl=${count.meanTtlMs}`;
  }
  return lines;
}

function sectionsOf({
  client,
  listener,
}: CommandContext): Record<string, Record<string, string | number>> {
  const { clock, counts, settings } = listener;
  const { localAddress } = client.parts;
  const uptimeSeconds = Math.floor((clock.monotonicMs() - listener.startedMs) / 1000);
  const namespace = listener.namespaces[client.database]!;
  const usedBytes = listener.rssBytes?.() ?? 0;
  return {
    Server: {
      redis_version: REDIS_VERSION,
      redis_mode: 'standalone',
      arch_bits: 64,
      run_id: listener.runId,
      tcp_port: localAddress.slice(localAddress.lastIndexOf(':') + 1),
      server_time_usec: clock.wallMs() * 1000,
      uptime_in_seconds: uptimeSeconds,
      uptime_in_days: Math.floor(uptimeSeconds / 86_400),
      kv_version: listener.release,
      kv_namespace: namespace,
      kv_namespace_mode: client.access.modeOf(namespace) ?? 'none',
      kv_unordered: Number(settings.isUnordered),
    },
    Clients: {
      connected_clients: listener.clients.size,
      maxclients: LISTENER_LIMITS.connections,
      blocked_clients: 0,
    },
    Memory: {
      used_memory: usedBytes,
      used_memory_human: `${(usedBytes / 2 ** 20).toFixed(2)}M`,
      used_memory_rss: usedBytes,
      maxmemory: CONFIG.maxmemory,
      maxmemory_policy: CONFIG['maxmemory-policy'],
    },
    Persistence: { loading: 0, async_loading: 0, rdb_bgsave_in_progress: 0, aof_enabled: 1 },
    Stats: {
      total_connections_received: counts.connections,
      total_commands_processed: counts.commands,
      rejected_connections: counts.rejectedConnections,
      evicted_keys: 0,
      total_error_replies: counts.errors,
    },
    Replication: { role: 'master', connected_slaves: 0 },
    Cluster: { cluster_enabled: 0 },
  };
}
