import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { threadMeter } from '../../support/usage.js';
import {
  asBuffer,
  freePorts,
  needPackage,
  needProgram,
  NotInstalled,
  Servers,
  type SerialContender,
} from './contender.js';

interface Reply {
  readonly rowLength: number;
  wasApplied(): boolean;
}

/** The part of cassandra-driver that is used here. */
interface Driver {
  readonly types: { readonly consistencies: Readonly<Record<'quorum' | 'serial', number>> };
  readonly Client: new (options: object) => {
    execute(query: string, values?: Buffer[], options?: object): Promise<Reply>;
    shutdown(): Promise<void>;
  };
}

/** The driver needs the same port on every node. Linux routes all of these to loopback. */
const HOSTS = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];

/** The JDK packages that Cassandra needs access to on Java 17. */
const OPENED = [
  ...[
    'java.io',
    'java.lang',
    'java.lang.module',
    'java.lang.reflect',
    'java.math',
    'java.net',
    'java.nio',
    'java.util',
    'java.util.concurrent',
    'java.util.concurrent.atomic',
    'sun.nio.ch',
  ].map((name) => `java.base/${name}`),
  ...['loader', 'math', 'misc', 'module', 'ref', 'reflect'].map(
    (name) => `java.base/jdk.internal.${name}`,
  ),
  'jdk.management/com.sun.management.internal',
];

const LOGBACK = `<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%msg%n</pattern></encoder></appender>
  <root level="INFO"><appender-ref ref="out"/></root>
</configuration>`;

/** @throws NotInstalled */
export function findCassandra(home: string): Record<'lib' | 'agent' | 'version', string> {
  const lib = resolve(home, 'lib');
  const jars = existsSync(lib) ? readdirSync(lib) : [];
  const agent = jars.find((name) => name.startsWith('jamm-'));
  const version = /(?:apache-cassandra|cassandra-all)-(\d+\.\d+\.\d+)/.exec(jars.join())?.[1];
  if (agent !== undefined && version !== undefined) return { lib, agent, version };
  throw new NotInstalled(
    'Cassandra was not found; unpack Apache Cassandra 5.0 and set CASSANDRA_HOME to it',
  );
}

/**
 * Three Cassandra nodes at RF 3 and QUORUM. Like kv, a node syncs a write before it acknowledges it.
 * With `isSerial`, reads use the level SERIAL.
 */
export async function startCassandra(isSerial: boolean): Promise<SerialContender> {
  const { lib, agent } = findCassandra(process.env.CASSANDRA_HOME ?? '');
  needProgram('java', 'install Java 17');
  const driver = needPackage('cassandra-driver') as Driver;
  const servers = new Servers();
  const ports = await freePorts(2);
  writeFileSync(join(servers.directory, 'logback.xml'), LOGBACK);
  for (const [at, host] of HOSTS.entries()) {
    const home = join(servers.directory, host);
    writeFileSync(`${home}.yaml`, JSON.stringify(settingsOf(host, ports)));
    servers.start('java', [
      ...[
        '-Xms2G',
        '-Xmx2G',
        '-XX:+UseG1GC',
        // A thread that ends takes its CPU time out of `compilerSeconds`.
        '-XX:-UseDynamicNumberOfCompilerThreads',
        `-javaagent:${join(lib, agent)}`,
        '-cp',
        join(lib, '*'),
      ],
      ...OPENED.map((name) => `--add-opens=${name}=ALL-UNNAMED`),
      ...[`-Dcassandra.config=file://${home}.yaml`, `-Dcassandra.storagedir=${home}`],
      ...['-Dcassandra-foreground=yes', '-Dlogback.configurationFile=logback.xml'],
      ...['-Dcassandra.skip_wait_for_gossip_to_settle=0', '-Dcassandra.ring_delay_ms=5000'],
      'org.apache.cassandra.service.CassandraDaemon',
    ]);
    await servers.logged('Startup complete', at + 1);
  }
  await servers.logged('is now UP', HOSTS.length * (HOSTS.length - 1));
  const client = new driver.Client({
    contactPoints: HOSTS,
    localDataCenter: 'datacenter1',
    protocolOptions: { port: ports[1] },
    socketOptions: { readTimeout: 60_000 },
  });
  await client.execute(
    "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  );
  await client.execute('CREATE TABLE bench.kv (k blob PRIMARY KEY, v blob)');
  const { quorum, serial } = driver.types.consistencies;
  const statement =
    (query: string, consistency = quorum) =>
    (...values: Uint8Array[]): Promise<Reply> =>
      client.execute(query, values.map(asBuffer), { prepare: true, consistency });
  const select = statement('SELECT v FROM bench.kv WHERE k = ?', isSerial ? serial : quorum);
  const update = statement('UPDATE bench.kv SET v = ? WHERE k = ? IF EXISTS');
  return {
    pids: servers.pids,
    compilerSeconds: threadMeter(servers.pids, /^C[12] Compiler/),
    put: statement('INSERT INTO bench.kv (k, v) VALUES (?, ?)'),
    replace: async (key, value) => (await update(value, key)).wasApplied(),
    get: async (key) => (await select(key)).rowLength > 0,
    stop: async () => {
      await client.shutdown();
      await servers.stop();
    },
  };
}

function settingsOf(host: string, [storagePort, clientPort]: readonly number[]): object {
  const seeds = `${HOSTS[0]}:${storagePort}`;
  return {
    ...{
      listen_address: host,
      rpc_address: host,
      storage_port: storagePort,
      native_transport_port: clientPort,
    },
    ...{ num_tokens: 16, auto_bootstrap: false, endpoint_snitch: 'SimpleSnitch' },
    ...{
      commitlog_sync: 'batch',
      write_request_timeout: '10000ms',
      // The default, v1, needs twice as many rounds for a conditional write or a SERIAL read.
      paxos_variant: 'v2',
    },
    partitioner: 'org.apache.cassandra.dht.Murmur3Partitioner',
    seed_provider: [
      { class_name: 'org.apache.cassandra.locator.SimpleSeedProvider', parameters: [{ seeds }] },
    ],
  };
}
