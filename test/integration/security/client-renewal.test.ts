import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connect } from '../../../src/cli/connect.js';
import { loadLogin } from '../../../src/cli/security/load-login.js';
import type { TlsOptions } from '../../../src/client/credentials.js';
import { connect as connectProgram } from '../../../src/client/grpc/connect.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { KvError } from '../../../src/core/errors.js';
import { fakeLibraryTime } from '../../support/fake-time.js';
import { realEnv, type ClientPortOptions } from '../../support/rpc/grpc-fixtures.js';
import { EXPIRED, NOT_YET_VALID, writeTlsDir } from '../../support/security/certificates.js';
import {
  openSecuredPort,
  readThrough,
  type SecuredPort,
} from '../../support/security/secured-port.js';
import { temporaryDir } from '../../support/temporary-dir.js';

const DAY_MS = 86_400_000;
const WAIT = { timeout: 20_000 };

const lasting = (port: SecuredPort, days: number) =>
  port.authority.user('admin', { lifetimeMs: days * DAY_MS });

/** The days left in the certificate of each open connection. */
function daysLeft({ server }: SecuredPort): number[] {
  return server
    .connections()
    .map(({ certificate }) => Math.round(((certificate?.expiresMs ?? 0) - Date.now()) / DAY_MS));
}

async function connected(options?: ClientPortOptions) {
  const port = await openSecuredPort(options);
  const loadTls = vi.fn<() => Promise<TlsOptions>>();
  const warnings: string[] = [];
  const onWarning = ({ message }: KvError): void => void warnings.push(message);
  // The client's time stands still, so that a held reply is never late.
  const clock = {
    wallMs: () => Date.now(),
    monotonicMs: () => 0,
    after: () => ({ cancel: () => undefined }),
  };
  const transport = new GrpcClientTransport(
    { ...realEnv(), clock },
    { tls: await lasting(port, 1), loadTls, onWarning },
  );
  const connection = transport.connect({ host: '127.0.0.1', port: port.port });
  onTestFinished(() => {
    connection.close();
    port.close();
  });
  const renew = (tls: Promise<TlsOptions>): Promise<void> => {
    loadTls.mockReturnValue(tls);
    return transport.reloadTls();
  };
  return { port, connection, warnings, renew };
}

it('a client moves to a new certificate, and closes the old connection after its last reply', async () => {
  const replies: ((reply: KvError) => void)[] = [];
  const { port, connection, renew } = await connected({
    execute: (_, done) => void replies.push(done),
  });
  const inFlight = readThrough(connection);
  await expect.poll(() => replies, WAIT).toHaveLength(1);

  void renew(new Promise(() => undefined));
  await renew(lasting(port, 2));
  await expect.poll(() => daysLeft(port), WAIT).toEqual([1, 2]);
  replies[0]!(new KvError('KV_WRONG_MODE', 'the reply'));

  expect(await inFlight).toMatchObject({ message: 'the reply' });
  await expect.poll(() => daysLeft(port), WAIT).toEqual([2]);
});

it('a client keeps its certificate if the new one is unusable, and says so once', async () => {
  const { port, connection, warnings, renew } = await connected();
  const { key } = await lasting(port, 2);
  await renew(Promise.reject(new Error('no such file')));
  await renew(Promise.reject(new Error('no such file')));
  await renew(lasting(port, 2).then((files) => ({ ...files, key })));
  await renew(port.authority.user('admin', EXPIRED));
  await renew(port.authority.user('admin', NOT_YET_VALID));

  expect(warnings).toHaveLength(4);
  expect(warnings.join()).toMatch(/no such file.*not the key.*expired.*not valid yet/);
  expect(await readThrough(connection)).toMatchObject({ found: true });
  expect(daysLeft(port)).toEqual([1]);
});

it('a client does not become anonymous if it reads empty files', async () => {
  const { port, connection, warnings, renew } = await connected();
  await renew(Promise.resolve({ ca: port.authority.ca, cert: '', key: '' }));

  expect(await readThrough(connection)).toMatchObject({ found: true });
  expect(warnings).toEqual([expect.stringContaining('no cert and key')]);
});

it('a client says once that loadTls hangs', async () => {
  const { port, warnings, renew } = await connected();
  for (let turn = 0; turn < 6; turn++) void renew(new Promise(() => undefined));
  await renew(lasting(port, 2));
  await renew(lasting(port, 2));

  expect(warnings).toEqual([expect.stringContaining('loadTls does not return')]);
});

it('connect fails if the first call of loadTls hangs', async () => {
  fakeLibraryTime();
  const failed = vi.fn();
  connectProgram({ loadTls: () => new Promise(() => undefined) }).catch(failed);
  await vi.advanceTimersByTimeAsync(60_000);

  expect(failed).toHaveBeenCalledWith(expect.objectContaining({ code: 'KV_TLS_FAILED' }));
});

it('a command follows its files, also in a worker that received the login as JSON', async () => {
  const port = await openSecuredPort();
  const dir = writeTlsDir(temporaryDir(), await lasting(port, 1), 'tls');
  const login = await loadLogin({ ca: join(dir, 'ca.crt'), cert: join(dir, 'tls.crt') }, {});
  const security = JSON.parse(JSON.stringify(login)) as typeof login;
  const endpoints = [{ host: '127.0.0.1', port: port.port }];
  fakeLibraryTime({ toFake: ['setInterval', 'clearInterval'], shouldAdvanceTime: true });
  const client = connect({
    endpoints,
    dialTimeoutMs: WAIT.timeout,
    timeoutMs: WAIT.timeout,
    security,
  });
  onTestFinished(() => {
    client.close();
    port.close();
  });
  await client.get('k');

  writeTlsDir(dir, await lasting(port, 2), 'tls');
  vi.advanceTimersByTime(10_000);
  await expect.poll(() => daysLeft(port), WAIT).toEqual([2]);
});
