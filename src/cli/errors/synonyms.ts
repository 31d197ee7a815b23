/** Maps the commands of other stores to their `kv` equivalents. */
const COMMANDS: Readonly<Record<string, string>> = {
  // redis-cli
  set: 'put',
  mset: 'put',
  setex: 'put',
  setnx: 'put',
  incr: 'add',
  incrby: 'add',
  decr: 'add',
  decrby: 'add',
  multi: 'txn',
  mget: 'get',
  del: 'delete',
  unlink: 'delete',
  expire: 'put',
  ping: 'status',
  info: 'status',
  dbsize: 'storage show',
  monitor: 'events',
  hotkeys: 'hot',
  'cluster nodes': 'node list',
  'cluster info': 'status',
  'cluster slots': 'ring ranges',
  'cluster shards': 'ring ranges',
  'cluster keyslot': 'ring owners',
  'cluster meet': 'node start',
  'cluster forget': 'node remove',
  acl: 'user list',
  'acl list': 'user list',
  'acl setuser': 'user create',
  'acl whoami': 'whoami',
  // etcdctl
  'user add': 'user create',
  'user get': 'user show',
  'user grant-role': 'user grant',
  'user revoke-role': 'user revoke',
  users: 'user list',
  role: 'user grant',
  endpoint: 'status',
  'endpoint status': 'status',
  'endpoint health': 'status',
  member: 'node list',
  'member list': 'node list',
  'member add': 'node start',
  'member remove': 'node decommission',
  alarm: 'status',
  'alarm list': 'status',
  'check perf': 'bench',
  defrag: 'compact',
  compaction: 'compact',
  // nodetool
  describecluster: 'cluster show',
  describering: 'ring ranges',
  cleanup: 'compact',
  tablestats: 'storage show',
  cfstats: 'storage show',
  tpstats: 'node show',
  netstats: 'stream list',
  compactionstats: 'job list',
  gossipinfo: 'gossip',
  failuredetector: 'gossip',
  getendpoints: 'ring owners',
  decommission: 'node decommission',
  removenode: 'node remove',
  assassinate: 'node remove',
  rebuild: 'repair',
  scrub: 'storage verify',
  verify: 'storage verify',
  drain: 'node drain',
  flush: 'storage flush',
  listpendinghints: 'hints list',
  pausehandoff: 'hints pause',
  resumehandoff: 'hints resume',
  truncatehints: 'hints purge',
  getmaxhintwindow: 'cluster settings',
  setmaxhintwindow: 'cluster settings',
  setstreamthroughput: 'stream limit',
  getstreamthroughput: 'stream list',
  // cqlsh
  select: 'get',
  insert: 'put',
  update: 'put',
  use: 'namespace list',
  describe: 'cluster show',
  keyspaces: 'namespace list',
  'describe keyspaces': 'namespace list',
  'create keyspace': 'namespace create',
  'alter keyspace': 'namespace alter',
  'drop keyspace': 'namespace drop',
  // riak-admin
  'cluster join': 'node join',
  'cluster leave': 'node decommission',
  'cluster clear': 'cluster discard',
  'cluster status': 'status',
  'member-status': 'node list',
  'ring-status': 'ring show',
  ringready: 'ring show',
  transfers: 'stream list',
  'transfer-limit': 'stream limit',
  'aae-status': 'repair status',
  'bucket-type': 'namespace list',
  diag: 'status',
  // shells and other tools
  rm: 'delete',
  remove: 'delete',
  read: 'get',
  cat: 'get',
  fetch: 'get',
  write: 'put',
  store: 'put',
  nodes: 'node list',
  members: 'node list',
  namespaces: 'namespace list',
  start: 'node start',
  up: 'dev up',
  down: 'dev down',
  stop: 'dev down',
  join: 'node join',
  'node add': 'node join',
  'node admit': 'node join',
  repl: 'shell',
  'node restart': 'cluster restart',
  health: 'status',
  benchmark: 'bench',
  stress: 'bench',
  top: 'dashboard',
  ui: 'dashboard',
  log: 'events',
  logs: 'events',
  jobs: 'job list',
};

/**
 * Commands whose arguments do not carry over: `expire KEY SECONDS` as `put` would overwrite the
 * value.
 */
const OTHER_ARGUMENTS: ReadonlySet<string> = new Set([
  'decr',
  'decrby',
  'expire',
  'incr',
  'insert',
  'mset',
  'select',
  'multi',
  'setex',
  'setnx',
  'update',
]);

/** Commands that list keys in other tools. */
const LISTS: ReadonlySet<string> = new Set(['ls', 'list', 'keys', 'range']);

const FLAGS: Readonly<Record<string, string>> = {
  '--cl': 'consistency',
  '--level': 'consistency',
  '--host': 'endpoint',
  '--port': 'endpoint',
  '--server': 'endpoint',
  '--format': 'output',
  '--write-out': 'output',
  '--keyspace': 'namespace',
  '--bucket': 'namespace',
  '--expire': 'ttl',
  '--lease': 'ttl',
  '--password': 'password-file',
  '--username': 'user',
  '--tls': 'ca',
  '--cacert': 'ca',
  '--keys-only': 'keys',
  '--vclock': 'causal-context',
  '--processes': 'jobs',
  '--in': 'file',
};

/** The `kv` equivalent of another tool's command. */
export interface OtherCommand {
  readonly id: string;
  /** Number of words in the other tool's command name. */
  readonly count: number;
  /** Whether the remaining arguments mean the same in `kv`. */
  readonly keepsArguments: boolean;
}

export function commandOfOthers(words: readonly string[]): OtherCommand | undefined {
  for (const count of [2, 1]) {
    const name = words.slice(0, count).join(' ').toLowerCase();
    if (words.length >= count && Object.hasOwn(COMMANDS, name))
      return { id: COMMANDS[name]!, count, keepsArguments: !OTHER_ARGUMENTS.has(name) };
  }
  return undefined;
}

/** Whether other tools list keys with this word. */
export function listsKeys(word: string): boolean {
  return LISTS.has(word.toLowerCase());
}

/** Returns the `kv` equivalent of another tool's flag. */
export function flagOfOthers(flag: string): string | undefined {
  return Object.hasOwn(FLAGS, flag) ? FLAGS[flag] : undefined;
}
