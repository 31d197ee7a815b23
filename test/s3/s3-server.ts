import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { delimiter, join } from 'node:path';
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3';
import { vi } from 'vitest';
import type { ObjectStore } from '../../src/host/objects/object-store.js';
import { openS3Store } from '../../src/host/objects/s3-store.js';
import { putSample } from '../support/objects/contents.js';
import { S3_ENV } from '../support/objects/fake-s3.js';
import type { Stage } from '../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../support/processes/staged-process.js';

/** Finds the programs of `scripts/install/install-s3-tools.sh`. */
export const TOOLS_ENV = {
  PATH: [join(ROOT, '.cache/s3-tools/bin'), process.env['PATH']].join(delimiter),
  ...S3_ENV,
};
export const SERVERS = ['SeaweedFS', 'rclone'] as const;
export type ServerKind = (typeof SERVERS)[number];
const WEED_PORTS = ['s3', 'master', 'volume', 'filer'].flatMap((part) => [
  `-${part}.port`,
  `-${part}.port.grpc`,
]);

export interface S3Server {
  readonly endpoint: string;
  open(prefix: string): Promise<ObjectStore>;
  kill(): Promise<void>;
  /** Starts it again with the same ports and data, and waits until it stores objects. */
  start(): Promise<void>;
}

/** Starts a real server on loopback, with the bucket `backups`. */
export async function startServer(stage: Stage, kind: ServerKind): Promise<S3Server> {
  const dir = join(stage.dir, kind);
  mkdirSync(join(dir, 'backups'), { recursive: true });
  const addresses = await freeAddresses(WEED_PORTS.length);
  const endpoint = `http://${addresses[0]!}`;
  const command =
    kind === 'rclone'
      ? `rclone serve s3 . --addr ${addresses[0]!} --auth-key test,testsecret --config /dev/null`
      : [
          'weed server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false',
          '-master.volumeSizeLimitMB=256 -volume.max=100 -volume.minFreeSpace=0 -s3 -s3.port.iceberg=0',
          '-filer.localSocket=filer.sock -s3.localSocket=s3.sock',
          ...WEED_PORTS.map((flag, i) => addresses[i]!.replace(/.*:/, `${flag}=`)),
        ].join(' ');
  let running: StagedProcess;
  const server: S3Server = {
    endpoint,
    open: (prefix) => openS3Store({ bucket: 'backups', prefix, endpoint, env: S3_ENV }),
    kill: () => running.kill(),
    async start() {
      running = stage.run(command.split(' '), { env: TOOLS_ENV, cwd: dir });
      // A killed SeaweedFS leaves these, whatever TMPDIR says.
      void running.ended.then(() => {
        for (const [, part, port] of command.matchAll(/(\w+)\.port\.grpc=(\d+)/g))
          rmSync(`/tmp/seaweedfs-${String(part)}-grpc-${String(port)}.sock`, { force: true });
      });
      const serves = async (): Promise<void> => {
        if (!running.running) return;
        if (kind === 'SeaweedFS') await createBucket(endpoint);
        await putSample(await server.open(''), 'ready', 100_000);
      };
      await vi.waitFor(serves, { timeout: 100_000, interval: 250 });
      if (!running.running) throw new Error(`${kind} exited:\n${running.stderr.slice(-2000)}`);
    },
  };
  await server.start();
  return server;
}

/**
 * A server binds its ports late, and again after a kill. So they lie below those that the system
 * hands out, in a range for each of vitest's workers.
 */
async function freeAddresses(count: number): Promise<string[]> {
  const found: string[] = [];
  let port = 20_000 + 1000 * Number(process.env['VITEST_POOL_ID']) + randomInt(900);
  while (found.length < count) {
    const probe = createServer().listen(++port, '127.0.0.1');
    if (await once(probe, 'listening').catch(() => false)) found.push(`127.0.0.1:${port}`);
    await once(probe.close(), 'close');
  }
  return found;
}

async function createBucket(endpoint: string): Promise<void> {
  vi.stubEnv('AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED', 'true');
  const credentials = { accessKeyId: 'test', secretAccessKey: 'testsecret' };
  await new S3Client({ endpoint, credentials, region: 'us-east-1', defaultsMode: 'standard' })
    .send(new CreateBucketCommand({ Bucket: 'backups' }))
    .catch((error: unknown) => {
      if (!(error as Error).name.startsWith('BucketAlready')) throw error;
    });
}
