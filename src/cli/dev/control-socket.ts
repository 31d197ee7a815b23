import { rmSync } from 'node:fs';
import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { badUsage, isErrorCode, KvError } from '../../core/errors.js';
import { errorMessage } from '../../stdx/as-error.js';
import type { DevState } from '../../host/dev-state.js';

/** A request from `kv dev ...` to the running supervisor. */
export type ControlRequest =
  | { readonly op: 'status' | 'down' | 'add-router' }
  | { readonly op: 'grow'; readonly nodes: number }
  | { readonly op: 'start' | 'kill' | 'pause' | 'resume'; readonly node: string };

type ControlReply =
  | { readonly ok: true; readonly state: DevState }
  | {
      readonly ok: false;
      readonly code: string;
      readonly message: string;
      readonly hints: readonly string[];
    };

const REQUEST_MAX = 4096;
const REPLY_MS = 60_000;
/** Allows time for joining nodes to stream their data. */
const GROW_MS = 15 * 60_000;

/** Serves one JSON line per connection on a Unix socket that only this user can access. */
export function serveControl(
  path: string,
  handle: (request: ControlRequest) => Promise<DevState>,
): Promise<Server> {
  rmSync(path, { force: true });
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy());
    readLine(socket, (line) => {
      respond(line, handle).then(
        (reply) => socket.end(`${JSON.stringify(reply)}\n`),
        () => socket.destroy(),
      );
    });
  });
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(path, () => {
      resolve(server);
    });
  });
}

/**
 * Sends a request to the supervisor. Returns undefined if none is running or the signal aborts.
 * @throws KvError if the request is rejected
 */
export function callSupervisor(
  path: string,
  request: ControlRequest,
  signal?: AbortSignal,
): Promise<DevState | undefined> {
  return new Promise((resolve, reject) => {
    const socket = createConnection({ path, signal });
    socket.setTimeout(request.op === 'grow' ? GROW_MS : REPLY_MS, () => {
      socket.destroy();
      reject(new KvError('KV_UNREACHABLE', `the supervisor at ${path} is not responding`));
    });
    socket.once('error', () => {
      // No supervisor is listening, or the caller aborted.
      resolve(undefined);
    });
    socket.once('close', () => {
      // A no-op after a reply. Without a reply, the supervisor has exited.
      resolve(undefined);
    });
    socket.once('connect', () => socket.write(`${JSON.stringify(request)}\n`));
    readLine(socket, (line) => {
      socket.end();
      const reply = parseReply(line);
      if (reply.ok) resolve(reply.state);
      else {
        const code = isErrorCode(reply.code) ? reply.code : 'KV_INTERNAL';
        reject(new KvError(code, reply.message, { hints: reply.hints }));
      }
    });
  });
}

function readLine(socket: Socket, done: (line: string) => void): void {
  let text = '';
  socket.setEncoding('utf8');
  socket.on('data', (chunk: string) => {
    text += chunk;
    const end = text.indexOf('\n');
    if (end >= 0) {
      socket.removeAllListeners('data');
      done(text.slice(0, end));
    } else if (text.length > REQUEST_MAX * 64) socket.destroy();
  });
}

async function respond(
  line: string,
  handle: (request: ControlRequest) => Promise<DevState>,
): Promise<ControlReply> {
  try {
    const request = parseRequest(line);
    return { ok: true, state: await handle(request) };
  } catch (error) {
    const { code, hints } =
      error instanceof KvError ? error : { code: 'KV_INTERNAL', hints: [] as const };
    const message = errorMessage(error);
    return { ok: false, code, message, hints };
  }
}

function parseRequest(line: string): ControlRequest {
  const value: unknown = JSON.parse(line);
  if (typeof value === 'object' && value !== null && 'op' in value) {
    const { op } = value;
    if (op === 'status' || op === 'down' || op === 'add-router') return { op };
    if (op === 'grow' && 'nodes' in value && typeof value.nodes === 'number')
      return { op, nodes: value.nodes };
    const node = 'node' in value && typeof value.node === 'string' ? value.node : undefined;
    if (
      node !== undefined &&
      (op === 'start' || op === 'kill' || op === 'pause' || op === 'resume')
    )
      return { op, node };
  }
  throw badUsage('unknown supervisor request');
}

function parseReply(line: string): ControlReply {
  const value: unknown = JSON.parse(line);
  if (typeof value === 'object' && value !== null && 'ok' in value) {
    // Both ends run the same version, so `respond` above produced this shape.
    return value as ControlReply;
  }
  const message = 'the supervisor sent an invalid reply';
  return { ok: false, code: 'KV_INTERNAL', message, hints: [] };
}
