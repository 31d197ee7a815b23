import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile, rm, stat, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { asKvError, badUsage, isErrorCode, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { count, JsonReader, text } from '../../../core/metadata/json-reader.js';
import { readPasswordHash } from '../../../core/security/security-json.js';
import type { PasswordHash } from '../../../core/security/security-state.js';
import type { Logger } from '../../../env/log.js';
import type { TaskGroup } from '../../../env/task-group.js';
import { writeViaDraft } from '../../../host/draft-file.js';
import { isMissing, unlessMissing } from '../../../host/file-errors.js';
import { asError } from '../../../stdx/as-error.js';
import type { UserAdmin } from '../../changes/user-admin.js';
import { IDENTITY_FILE } from '../../identity/identity-file.js';

/**
 * Resets a password without a login. The proof of authority is write access to a node's data
 * directory: the command leaves a request there, and the running node proposes it and answers.
 */

const REQUEST_FILE = 'recover-user.json';
const RESPONSE_FILE = 'recover-user.answer.json';
const NODE_POLL_MS = 1_000;
const RESPONSE_POLL_MS = 100;

interface Recovery {
  readonly name: string;
  readonly password: PasswordHash;
}

interface RecoveryParts {
  readonly dataDir: string;
  readonly users: Pick<UserAdmin, 'change'>;
  readonly log: Logger;
}

/** Serves the requests that appear in the data directory, until the group stops. */
export function serveRecoveries(parts: RecoveryParts, tasks: TaskGroup): void {
  let lastProblem = '';
  const report = (error: unknown): void => {
    const problem = `cannot serve ${REQUEST_FILE}: ${asError(error).message}`;
    if (problem !== lastProblem) parts.log.warn(problem);
    lastProblem = problem;
  };
  const turn = (): Promise<void> => serveRequest(parts).catch(report);
  tasks.repeat('password recovery', { firstMs: NODE_POLL_MS, restMs: NODE_POLL_MS, turn });
}

async function serveRequest({ dataDir, users, log }: RecoveryParts): Promise<void> {
  // A listing costs less than the error of a missing file.
  if ((await unlessMissing(readdir(dataDir)))?.includes(REQUEST_FILE) !== true) return;
  const path = join(dataDir, REQUEST_FILE);
  const bytes = await unlessMissing(readFile(path));
  if (bytes === undefined) return;
  // This fails if the command has withdrawn the request, so only one of the two takes it.
  await unlink(path);
  const { id, untilMs, ...recovery } = JsonReader.parse(bytes, 'it').object({
    id: text,
    untilMs: count,
    name: text,
    password: readPasswordHash,
  });
  // A command that was killed must not reset a password when the node starts, days later.
  if (untilMs < Date.now()) throw badUsage('it has expired');
  const reply = await users.change({ action: 'recover', ...recovery }, LIMITS.requestMs).then(
    ({ epoch }) => {
      log.warn(`the password of user ${recovery.name} was reset through the data directory`);
      return { epoch };
    },
    (error: unknown) => {
      const { code, message, outcome } = asKvError(error);
      return { code, message, outcome };
    },
  );
  await publish(dataDir, RESPONSE_FILE, { id, ...reply });
}

/** @throws KvError KV_DATA_DIR_UNUSABLE unless this is a node's data directory */
export function checkDataDir(dataDir: string): void {
  if (existsSync(join(dataDir, IDENTITY_FILE))) return;
  throw new KvError(
    'KV_DATA_DIR_UNUSABLE',
    `found no ${IDENTITY_FILE} in ${dataDir}: pass a running node's --data-dir, as its owner or root`,
  );
}

/**
 * Asks the node that runs in a data directory to reset a password. Resolves to the new epoch.
 * @throws KvError from the node, or KV_DATA_DIR_UNUSABLE, KV_UNREACHABLE, KV_ANSWER_LOST
 */
export async function requestRecovery(
  dataDir: string,
  recovery: Recovery,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<number> {
  const id = randomUUID();
  const untilMs = Math.ceil(Date.now() + timeoutMs);
  try {
    await publish(dataDir, REQUEST_FILE, { id, untilMs, ...recovery });
    while (Date.now() < untilMs && !signal.aborted) {
      await sleep(RESPONSE_POLL_MS);
      const bytes = await unlessMissing(readFile(join(dataDir, RESPONSE_FILE)));
      const reply = bytes && JsonReader.parse(bytes, RESPONSE_FILE);
      if (reply?.field('id').text() !== id) continue;
      await rm(join(dataDir, RESPONSE_FILE), { force: true });
      return epochIn(reply);
    }
    throw await withdraw(dataDir);
  } catch (cause) {
    if (cause instanceof KvError) throw cause;
    const message = `cannot use ${dataDir} (${asError(cause).message}): run this as its owner or root`;
    throw new KvError('KV_DATA_DIR_UNUSABLE', message, { cause });
  }
}

/** @throws KvError the node's refusal */
function epochIn(reply: JsonReader): number {
  const code = reply.field('code').optional(text);
  if (code === undefined) return reply.field('epoch').count();
  throw new KvError(isErrorCode(code) ? code : 'KV_INTERNAL', reply.field('message').text(), {
    outcome: reply.field('outcome').oneOf(['applied', 'not_applied', 'unknown'] as const),
  });
}

/** Takes back an unanswered request, and returns the error to report. */
async function withdraw(dataDir: string): Promise<KvError> {
  try {
    await unlink(join(dataDir, REQUEST_FILE));
  } catch (error) {
    if (!isMissing(error)) throw error;
    const message = 'the node took the request but has not answered: try the new password';
    return new KvError('KV_ANSWER_LOST', message, { outcome: 'unknown' });
  }
  return new KvError(
    'KV_UNREACHABLE',
    `no node took the request in ${dataDir}: start the node with this version of kv, then try again`,
    { hints: ['kv help node start'] },
  );
}

/** Makes a private file appear at once. If root writes it, the node's account still gets to read it. */
async function publish(dataDir: string, name: string, contents: object): Promise<void> {
  const { uid, gid } = await stat(join(dataDir, IDENTITY_FILE));
  const draft = join(dataDir, `${name}.${randomUUID()}`);
  await writeViaDraft(join(dataDir, name), { draft, mode: 0o600, sync: 'never' }, async (file) => {
    if (process.getuid?.() === 0) await file.chown(uid, gid);
    await file.writeFile(JSON.stringify(contents));
  });
}
