import { fork } from 'node:child_process';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { DataRequest, Hello } from '../../src/core/messages.js';
import type { PeerHandler, PeerLink } from '../../src/env/transport.js';
import { SystemClock } from '../../src/host/system-clock.js';
import { createMeasures } from '../../src/measures/thread-sampler.js';
import { GrpcTransport } from '../../src/node/io/grpc/grpc-transport.js';
import { SystemRandom } from '../../src/server/process/system-random.js';
import { LogRecorder, MetricsRecorder } from '../../src/sim/recorders.js';
import { medianOf } from '../../src/stdx/median.js';
import { closedLoop, type Round } from '../support/closed-loop.js';
import { jsonOption } from '../support/flags.js';
import { printReport } from '../support/report.js';

/**
 * Measures the throughput of one peer data stream over gRPC on loopback, without storage. Runs with
 * both ends in one process (sharing a core), in two processes, and in two processes with 1 ms of
 * delay each way. With two processes, CPU time covers only the requester.
 *
 *     node --import tsx bench/requests/wire.ts [--json]
 */
const ROUNDS = 5;
const ROUND_MS = 600;
const HOST = '127.0.0.1';
const STAMP = { ms: 1_767_225_600_000, logical: 3 };
const SERVE = '--serve';
const DELAY = '--delay';
const DELAY_MS = 1;

const HELLO: Hello = {
  clusterId: '00000000000000c1',
  nodeId: '0000000000000001',
  name: 'n1',
  boot: 1,
  nonce: '0000000000000000',
  sequence: 0,
  wireMin: 1,
  wireMax: 1,
  format: 1,
};

interface Load {
  readonly kind: 'write' | 'read';
  readonly valueBytes: number;
  readonly inFlight: number;
}

interface Row extends Load {
  readonly ends: 'one process' | 'two processes' | '1 ms apart';
  readonly opsPerSecond: number;
  /** CPU time per operation in the requesting process. */
  readonly cpuMicrosPerOp: number;
}

const LOADS: readonly Load[] = [100, 1024, 10 * 1024].flatMap((valueBytes) =>
  (['write', 'read'] as const).flatMap((kind) =>
    [64, 256].map((inFlight) => ({ kind, valueBytes, inFlight })),
  ),
);

/** Measures every workload against an in-process and a separate server, and prints the results. */
export async function run(options: { readonly json: boolean }): Promise<void> {
  const { transport, port } = await openTransport();
  const rows = await measureAll('one process', transport.link({ host: HOST, port }));
  const server = await startOther(SERVE);
  const line = await startOther(DELAY, String(server.port));
  const near = transport.link({ host: HOST, port: server.port });
  rows.push(...(await measureAll('two processes', near)));
  const far = transport.link({ host: HOST, port: line.port });
  rows.push(...(await measureAll('1 ms apart', far)));
  for (const other of [line, server]) other.stop();
  await transport.close();
  printReport('wire', rows, options);
}

/** Forks this file and waits for the child to report its port. */
async function startOther(
  ...role: readonly string[]
): Promise<{ readonly port: number; readonly stop: () => void }> {
  const other = fork(fileURLToPath(import.meta.url), role);
  const port = await new Promise<number>((resolve) => {
    other.once('message', (message) => {
      resolve(Number(message));
    });
  });
  return {
    port,
    stop: () => {
      other.disconnect();
    },
  };
}

async function measureAll(ends: Row['ends'], link: PeerLink): Promise<Row[]> {
  const rows: Row[] = [];
  for (const load of LOADS) {
    await measureRound(link, load);
    const rounds: Round[] = [];
    for (let i = 0; i < ROUNDS; i++) rounds.push(await measureRound(link, load));
    rows.push({
      ends,
      ...load,
      opsPerSecond: Math.round(medianOf(rounds.map((round) => round.perSecond))),
      cpuMicrosPerOp: Number(medianOf(rounds.map((round) => round.clientCpuUs)).toFixed(2)),
    });
  }
  link.close();
  return rows;
}

async function measureRound(link: PeerLink, load: Load): Promise<Round> {
  const request = requestOf(load);
  const call = (): Promise<void> =>
    new Promise((resolve, reject) => {
      link.data(request, 5_000, (reply) =>
        reply.kind === 'failed' ? reject(new Error(reply.message)) : resolve(),
      );
    });
  const round = await closedLoop({ pids: [], inFlight: load.inFlight, durationMs: ROUND_MS }, call);
  if (round.failed > 0) throw new Error(`${round.failed} requests failed`);
  return round;
}

function requestOf({ kind, valueBytes }: Load): DataRequest {
  const [epoch, namespace, key] = [7, 1, new Uint8Array(16)];
  if (kind === 'write')
    return { kind, epoch, namespace, key, record: new Uint8Array(valueBytes), repair: false };
  // The stub server uses the namespace as the reply size.
  return { kind, epoch, namespace: valueBytes, key, mode: 'value', stamp: STAMP };
}

async function openTransport(): Promise<{ transport: GrpcTransport; port: number }> {
  const clock = new SystemClock();
  const transport = new GrpcTransport({
    clock,
    ...createMeasures(clock),
    random: new SystemRandom(),
    log: new LogRecorder().logger('bench'),
    metrics: new MetricsRecorder(),
  });
  transport.start(repliesAtOnce(), () => HELLO);
  return { transport, port: await transport.listen({ host: HOST, port: 0 }) };
}

function repliesAtOnce(): PeerHandler {
  const values = new Map<number, Uint8Array>();
  const valueOf = (size: number): Uint8Array => {
    const value = values.get(size) ?? new Uint8Array(size);
    values.set(size, value);
    return value;
  };
  return {
    admit: () => undefined,
    refused: () => undefined,
    data: (_from, { request }, done) => {
      if (request.kind === 'write') done({ kind: 'written', stamp: STAMP });
      else done({ kind: 'value', record: valueOf(request.namespace), stamp: STAMP });
    },
    control: async () => ({ kind: 'ok' }),
    meta: async () => ({ kind: 'ok' }),
    repair: async () => ({
      kind: 'applied',
      queuedBytes: 0,
      clients: { state: 'none', pressure: 0 },
    }),
  };
}

/** Runs the server process, which reports its port and exits with its parent. */
async function serve(): Promise<void> {
  const { port } = await openTransport();
  process.once('disconnect', () => process.exit(0));
  process.send?.(port);
}

/** Runs a TCP proxy to `port` that delays traffic in both directions. */
async function delay(port: number): Promise<void> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: HOST, noDelay: true });
    passLate(near, far);
    passLate(far, near);
  });
  await new Promise<void>((resolve) => server.listen(0, HOST, resolve));
  process.once('disconnect', () => process.exit(0));
  // A TCP server always returns an AddressInfo.
  process.send?.((server.address() as AddressInfo).port);
}

function passLate(from: Socket, to: Socket): void {
  from.on('data', (bytes) => {
    setTimeout(() => to.write(bytes), DELAY_MS);
  });
  from.on('error', () => undefined);
  from.on('close', () => to.destroy());
}

const [, main = '', role = '', port = ''] = process.argv;
if (import.meta.url === pathToFileURL(main).href) {
  if (role === SERVE) await serve();
  else if (role === DELAY) await delay(Number(port));
  else await run(jsonOption());
}
