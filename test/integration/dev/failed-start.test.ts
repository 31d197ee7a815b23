import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { callSupervisor, serveControl } from '../../../src/cli/dev/control-socket.js';
import { nodePaths } from '../../../src/cli/dev/dev-dir.js';
import { DevProcess } from '../../../src/cli/dev/dev-process.js';
import { failureOf } from '../../../src/cli/errors/exit-codes.js';
import { errorEnvelope } from '../../../src/cli/output/envelope.js';
import { KvError } from '../../../src/core/errors.js';

let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kv-dev-'));
});

afterEach(() => {
  rmSync(dir, { recursive: true, force: true });
});

const refusal = new KvError('KV_STORE_FAILED', 'The store in /n2 cannot be opened', {
  hints: ['kv node start --data-dir /n2 --accept-loss', 'kv status'],
});

/** Returns the lines that `kv node start -o ndjson` prints when it cannot start. */
function messages(error: KvError): readonly string[] {
  const document = errorEnvelope('node start', failureOf(error), 0);
  return [JSON.stringify(document), `Error: ${error.message}`];
}

function entry(msg: string): string {
  return JSON.stringify({ level: 'info', node: 'n2', msg });
}

/** Starts a stub n2 that prints `lines` and exits, and returns the resulting start error. */
async function startThatPrints(
  lines: readonly string[],
  exit: number,
  mayMove = false,
): Promise<unknown> {
  const binary = join(dir, 'launcher.mjs');
  const text = JSON.stringify(lines.map((line) => `${line}\n`).join(''));
  writeFileSync(binary, `process.stdout.write(${text}, () => process.exit(${exit}));\n`);
  const node = new DevProcess({
    ...{ dir, name: 'n2', binary, changed: () => undefined },
    command: ['node', 'start'],
    addresses: { listen: '127.0.0.1:1', http: '127.0.0.1:3' },
    redis: '127.0.0.1:4',
    mayMove,
  });
  return await node.start([]).catch((error: unknown) => error);
}

/** Appends lines to the log of n2, as if from an earlier run. */
function earlier(lines: readonly string[]): void {
  const { logFile } = nodePaths(dir, 'n2');
  mkdirSync(join(dir, 'n2'), { recursive: true });
  appendFileSync(logFile, lines.map((line) => `${line}\n`).join(''));
}

describe('a node of a local cluster that does not start', () => {
  it('fails with its own error message, code and advice', async () => {
    const error = await startThatPrints([entry('compaction started'), ...messages(refusal)], 74);

    expect(error).toMatchObject({
      code: 'KV_STORE_FAILED',
      message: 'n2 did not start: The store in /n2 cannot be opened',
      hints: refusal.hints,
    });
  });

  it('is not reported with the error of an earlier run', async () => {
    earlier([...messages(refusal), entry('n2 has drained')]);
    const taken = new KvError('KV_ADDRESS_IN_USE', 'cannot listen on 127.0.0.1:7402');

    expect(await startThatPrints(messages(taken), 73)).toMatchObject({
      code: 'KV_ADDRESS_IN_USE',
      message: 'n2 did not start: cannot listen on 127.0.0.1:7402',
      hints: [],
    });
  });

  it.each([
    ['its Redis address', 2, { subject: '127.0.0.1:4', mayMove: false }],
    ['an address that its peers know', 1, { subject: '127.0.0.1:3', mayMove: false }],
    ['every new address', 8, { subject: '127.0.0.1:3', mayMove: true }],
  ])('finds %s in use, and is started %i times in all', async (_, starts, { subject, mayMove }) => {
    const taken = new KvError('KV_ADDRESS_IN_USE', 'a message without the address', { subject });

    await startThatPrints([entry('starting'), ...messages(taken)], 73, mayMove);

    const lines = readFileSync(nodePaths(dir, 'n2').logFile, 'utf8').split('\n');
    expect(lines.filter((line) => line === entry('starting'))).toHaveLength(starts);
  });

  it('is reported with the last lines of its log if it printed no error', async () => {
    earlier([...messages(refusal), entry('n2 has drained')]);

    expect(await startThatPrints([entry('starting'), 'Segmentation fault'], 139)).toMatchObject({
      code: 'KV_NOT_READY',
      message: 'n2 exited: starting | Segmentation fault',
      hints: [`tail ${nodePaths(dir, 'n2').logFile}`],
    });
    expect(await startThatPrints([], 1)).toMatchObject({ message: 'n2 exited' });
  });

  it('is reported with a quoted path in the advice if its directory contains a space', async () => {
    dir = join(dir, 'my cluster');
    mkdirSync(dir);

    expect(await startThatPrints([], 1)).toMatchObject({
      hints: [`tail '${nodePaths(dir, 'n2').logFile}'`],
    });
  });

  it('is reported through the supervisor with its code and advice', async () => {
    const socket = join(dir, 'control.sock');
    const server = await serveControl(socket, () => Promise.reject(refusal));
    try {
      await expect(callSupervisor(socket, { op: 'start', node: 'n2' })).rejects.toMatchObject({
        code: 'KV_STORE_FAILED',
        message: refusal.message,
        hints: refusal.hints,
      });
    } finally {
      server.close();
    }
  });
});
