import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { afterAll, describe, expect, it } from 'vitest';
import { ERRORS } from '../../../src/core/errors.js';
import { unusedAddress } from '../../support/processes/unused-address.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const stage = new WarmStage();
afterAll(() => stage.clear());

interface ErrorDocument {
  readonly schemaVersion: number;
  readonly command: string;
  readonly error: Readonly<Record<string, unknown>>;
}

/**
 * Runs a command that must fail, as text and as JSON, and checks that both report the same error.
 */
async function refused(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const text = await stage.command(args, { env });
  const json = await stage.command(args.toSpliced(end, 0, '--json'), { env });
  expect(text.stdout).toBe('');
  expect(text.stderr).toMatch(/^Error: .+\n/);
  expect(text.stderr).not.toMatch(/^ +at .*:\d+/m);
  expect(json.code).toBe(text.code);
  expect(json.stderr).toBe(`${text.stderr.split('\n')[0] ?? ''}\n`);
  // Standard output holds one document, whose shape is asserted below.
  const document = JSON.parse(json.stdout) as ErrorDocument;
  expect(document).toMatchObject({ schemaVersion: 1, error: { exit: text.code } });
  expect(text.stderr).toContain(`  code     ${String(document.error['code'])}\n`);
  return { code: text.code, stderr: text.stderr, document };
}

/** Listens on a free port until `use` settles. */
async function listening<T>(server: Server, use: (endpoint: string) => Promise<T>): Promise<T> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  try {
    return await use(`127.0.0.1:${port}`);
  } finally {
    server.close();
  }
}

type Refusal = readonly [args: readonly string[], code: keyof typeof ERRORS, says: string];

const refusals: readonly Refusal[] = [
  [['get', ''], 'KV_KEY_INVALID', 'the key is empty'],
  [['put', 'x'.repeat(2049), 'v'], 'KV_KEY_INVALID', 'the key has 2049 bytes'],
  [['get', 'zz', '--key-encoding', 'hex'], 'KV_USAGE', 'is not valid hex'],
  [['put', 'k', 'v', '-c', 'qourum'], 'KV_LEVEL_UNKNOWN', 'did you mean quorum?'],
  [['put', 'k'], 'KV_USAGE', 'no VALUE was given'],
  [['put', 'k', 'v', '--ttl', '0s'], 'KV_USAGE', 'not a positive duration'],
  [['put', 'k', 'v', '--ttl', '999999999d'], 'KV_USAGE', '999999999d is too long'],
  [['put', 'k', '--file', '/nonexistent'], 'KV_USAGE', 'no such file'],
  [['get'], 'KV_USAGE', 'missing KEY'],
  [['ring', 'simulate'], 'KV_USAGE', 'use --add, --remove, or both'],
  [['ring', 'simulate', '--add', '101'], 'KV_USAGE', '--add takes a number from 1 to 100'],
  [['ring', 'simulate', '--add', '1', '--vnodes', '0'], 'KV_USAGE', '--vnodes takes a number'],
  [['get', 'k', '--consistancy', 'one'], 'KV_USAGE', 'did you mean --consistency?'],
  [['get', 'k', '--raw', '--hex'], 'KV_USAGE', 'cannot be used together'],
  [['get', '--', '-x', '--json'], 'KV_UNREACHABLE', ''],
  [['status', '-o', 'xml'], 'KV_USAGE', 'table, wide, json, ndjson'],
  [['status', '--timeout', 'soon'], 'KV_USAGE', '"soon" is not a positive duration'],
  [['status', '-e', 'localhost:'], 'KV_USAGE', 'HOST:PORT'],
  [['status', 'now'], 'KV_USAGE', 'unexpected argument: now'],
  [['ring', 'owners', 'a', 'b'], 'KV_USAGE', 'unexpected argument: b'],
  [['explain', 'KV_UNAVALABLE'], 'KV_USAGE', 'did you mean KV_UNAVAILABLE?'],
  [
    ['node', 'start', '--confirm', 'n3'],
    'KV_USAGE',
    'Error: --confirm needs --accept-loss or --accept-rollback\n',
  ],
  [['hints', 'purge'], 'KV_USAGE', 'missing NODE'],
  [['dashboard'], 'KV_NO_TERMINAL', 'kv status -w'],
];

describe('an invalid invocation', () => {
  it.each(refusals)('%j is refused with %s', async (args, code, message) => {
    // Nothing listens at this address. An invalid command must fail before it connects.
    const env = { KV_ENDPOINTS: await unusedAddress() };
    const { code: exit, stderr, document } = await refused(args, env);

    expect(document.error['code']).toBe(code);
    expect(exit).toBe(ERRORS[code].exit);
    expect(stderr).toContain(message);
  });

  it('names the environment variable at fault', async () => {
    const { stderr, code } = await refused(['status'], { KV_TIMEOUT: 'soon' });

    expect(code).toBe(2);
    expect(stderr).toContain('KV_TIMEOUT');
  });

  it('ignores white space around a variable', async () => {
    const address = await unusedAddress();
    const { stderr } = await refused(['get', 'k'], {
      KV_ENDPOINTS: `${address}\r`,
      KV_TIMEOUT: '5s\r',
    });

    expect(stderr).toContain(`${address}: connection refused`);
  });

  it('warns once that KV_ENDPOINTS is empty, except with -q', async () => {
    // An empty key is rejected before any node is contacted.
    const run = async (...flags: readonly string[]): Promise<string> =>
      (await stage.command(['get', '', ...flags], { env: { KV_ENDPOINTS: ' ' } })).stderr;
    const [text, json, quiet] = [await run(), await run('--json'), await run('-q')];

    for (const stderr of [text, json]) {
      expect(stderr).toMatch(/^KV_ENDPOINTS is set but empty: using .* 127\.0\.0\.1:7400\nError: /);
      expect(stderr.match(/KV_ENDPOINTS/g)).toHaveLength(1);
    }
    expect(quiet).not.toContain('KV_ENDPOINTS');
  });

  it('rejects a value that Node.js could not decode', async () => {
    const { stderr, code } = await refused(['put', 'k', 'a\uFFFD']);

    expect(code).toBe(2);
    expect(stderr).toContain('--file');
  });
});

it.each(['get k', '-q status now', 'statsu', 'help statsu', 'get --help', 'explain unavailable'])(
  'kv %s ends in a process of its own as it does in a reused one',
  async (line) => {
    const [args, env] = [line.split(' '), { KV_ENDPOINTS: await unusedAddress() }];

    expect(await stage.fresh(args, { env })).toEqual(await stage.command(args, { env }));
  },
);

describe('an unknown command', () => {
  it.each([
    [['statsu'], 'kv status'],
    [['ring', 'ownrs', 'k'], 'kv ring owners k'],
    [['owners', 'k'], 'kv ring owners k'],
    [['gossip', 'matrx'], 'kv gossip matrix'],
    [['xyzzy'], 'kv help'],
  ])('%j exits with 2 and suggests %s', async (args, near) => {
    const { code, stderr } = await refused(args);

    expect(code).toBe(2);
    expect(stderr).toContain(`  try      ${near}`);
  });

  it('is also rejected by kv help', async () => {
    const { code, stderr } = await stage.command(['help', 'statsu']);

    expect(code).toBe(2);
    expect(stderr).toContain('kv status');
  });
});

describe('an endpoint', () => {
  it('that does not respond is listed with all the others that were tried', async () => {
    const [one, other] = [await unusedAddress(), await unusedAddress()];
    const { code, stderr } = await refused(['get', 'k', '-e', `${one},${other}`]);

    expect(code).toBe(69);
    expect(stderr).toContain(`${one}: connection refused`);
    expect(stderr).toContain(`${other}: connection refused`);
  });

  it('with no listener is reported as unreachable', async () => {
    const address = await unusedAddress();
    const { code, stderr } = await refused(['status', '-e', address]);

    expect(code).toBe(69);
    expect(stderr).toContain(`no node responded: ${address}: connection refused`);
  });

  it('that is a web server is not a kv node', async () => {
    const web = createHttpServer((_request, response) => response.end('hello'));
    await listening(web, async (endpoint) => {
      const { code, stderr, document } = await refused(['status', '-e', endpoint]);

      expect(code).toBe(69);
      expect(document.error['code']).toBe('KV_NOT_A_KV_NODE');
      expect(stderr).toContain(endpoint);
    });
  });

  it('that stays silent fails after the dial timeout', async () => {
    const mute = createServer((socket) => socket.resume().on('error', () => undefined));
    await listening(mute, async (endpoint) => {
      const { code, stderr } = await refused([
        ...['get', 'k', '-e', endpoint],
        ...['--dial-timeout', '200ms', '--timeout', '500ms'],
      ]);

      expect(code).toBe(69);
      expect(stderr).toContain(`k was not read: ${endpoint}: `);
    });
  });
});

describe('help', () => {
  it.each(['get', 'put', 'delete', 'exists', 'status', 'dashboard', 'explain', 'ring show'])(
    'of %s has examples, and fits 80 columns',
    async (command) => {
      const { code, stdout } = await stage.command([...command.split(' '), '--help']);

      expect(code).toBe(0);
      expect(stdout).toContain(`EXAMPLES\n  $ kv ${command}`);
      expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
    },
  );
});

describe('explain', () => {
  it('prints the entry for an error code', async () => {
    const text = await stage.command(['explain', 'unavailable']);
    const json = await stage.command(['explain', 'KV_UNAVAILABLE', '-o', 'ndjson']);

    expect(text.stdout).toMatch(/^KV_UNAVAILABLE\n {2}means {4}Too few replicas/);
    expect(JSON.parse(json.stdout)).toMatchObject({
      command: 'explain',
      result: { code: 'KV_UNAVAILABLE', exit: 75, retryable: true },
    });
  });
});
