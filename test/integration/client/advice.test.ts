import { inspect } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { COMMAND_AGENT } from '../../../src/core/command-agent.js';
import { KvError, type ErrorCode } from '../../../src/core/errors.js';
import { openClientPort } from '../../support/rpc/grpc-fixtures.js';

const FOR_COMMANDS = /\s-e\b|--[a-z]|kv context|kv whoami|KV_DEBUG|command's/;
const GET = { kind: 'get', key: Uint8Array.of(1), namespace: '', level: '', trace: false } as const;

/** Returns the errors of an operation and of a unary call, from a node that refuses both. */
async function refusalsOf(
  refusal: KvError,
  options: ConstructorParameters<typeof GrpcClientTransport>[1],
): Promise<readonly KvError[]> {
  const { port, close } = await openClientPort({
    execute: (_, done) => done(refusal),
    admin: { describe: () => Promise.reject(refusal) },
  });
  const transport = new GrpcClientTransport(systemEnv(), options);
  const connection = transport.connect({ host: '127.0.0.1', port });
  onTestFinished(() => {
    connection.close();
    close();
  });
  return (await Promise.all([
    new Promise((resolve) => connection.operate(GET, 30_000, resolve)),
    connection.describe(30_000).catch((error: unknown) => error),
  ])) as KvError[];
}

it.each<[ErrorCode, string, string]>([
  ['KV_FORBIDDEN', 'this node requires a login: pass --cert, or --user with a password', 'tls.key'],
  ['KV_FORBIDDEN', 'the router refused this client: expired. Check --cert, or ask', 'tls.cert'],
  ['KV_USAGE', 'this is a router: use a node, such as -e n1:7400', 'such as n1:7400'],
  ['KV_CHANGES_GAP', 'a gap; start again with --snapshot and without the cursor', 'snapshot: true'],
])('%s "%s" advises a program of its own options', async (code, message, advice) => {
  const hints = ['kv context list', 'kv whoami', 'kv status'];
  const refusal = new KvError(code, message, { hints });
  for (const error of await refusalsOf(refusal, {})) {
    expect(error).toMatchObject({ code, hints: ['kv status'] });
    expect(error.message).toContain(advice);
    expect(inspect(error)).not.toMatch(FOR_COMMANDS);
  }
  for (const options of [{ agent: COMMAND_AGENT }, { keepsAdvice: true }])
    for (const error of await refusalsOf(refusal, options))
      expect(error).toMatchObject({ message, hints });
});

it.each<ErrorCode>(['KV_USAGE', 'KV_UNREACHABLE', 'KV_INTERNAL'])(
  'the next step of %s needs no command line',
  (code) => {
    expect(new KvError(code, '').row.next).not.toMatch(FOR_COMMANDS);
  },
);
