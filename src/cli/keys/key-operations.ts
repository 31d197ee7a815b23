import { randomUUID } from 'node:crypto';
import type { KvClient, ReadOptions, ReadResult, WriteResult } from '../../client/client.js';
import type { Snapshot } from '../../client/snapshot.js';
import { badUsage, expected, KvError } from '../../core/errors.js';
import type { TraceView } from '../../core/views/trace-views.js';
import { namesText } from '../../stdx/wording.js';
import type { Printer } from '../base-command.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import type { BatchEnd, BatchJob } from '../data/batch.js';
import type { Input } from '../data/input.js';
import { EXIT, Interrupted } from '../errors/exit-codes.js';
import { cleanText, showKey } from '../output/show-key.js';
import { allKeys, eachKey, type KeyOutcome } from './each-key.js';
import { givenFlags, type Token } from './given-flags.js';
import { idFacts } from './id-facts.js';
import { DONE, operationError, type Operation } from './operation-error.js';

/** A key and its result. */
export interface FinishedKey<T> {
  readonly key: Uint8Array;
  readonly result: T;
}

/** The flags that all operations on keys share. */
interface OperationFlags extends ConnectionFlags {
  readonly namespace: string | undefined;
  readonly consistency: string | undefined;
  readonly trace: boolean;
  readonly verbose: boolean;
}

/** An operation on keys, and what its errors need to suggest a retry. */
interface KeyRequest<T> extends Pick<Operation, 'kind' | 'id'> {
  readonly keys: readonly Uint8Array[];
  readonly flags: OperationFlags;
  readonly raw: readonly Token[];
  /** Arguments after the key that repeat the operation; false if they cannot be typed. */
  readonly operands?: readonly string[] | false;
  readonly run: (client: KvClient, key: Uint8Array) => Promise<T>;
  /** Takes the place of `run` for several keys. @throws KvManyError */
  readonly runMany?: (client: KvClient) => Promise<readonly T[]>;
}

/** A batch that has connected, and has read no line yet. */
export interface BatchStart {
  readonly client: KvClient;
  readonly input: Input;
  readonly signal: AbortSignal;
}

/** The command line of a batch. */
interface BatchCall {
  readonly flags: ConnectionFlags & { readonly 'ignore-fields'?: readonly string[] | undefined };
  readonly raw: readonly Token[];
  readonly files: readonly (string | undefined)[];
  /** Returns the snapshot from which to read, if any. */
  readonly snapshotOf?: (start: BatchStart) => Promise<Snapshot | undefined>;
}

type Caller = Printer & Pick<ClientCommand, 'withClient'>;

/** Returns the client options for the flags that all operations share. */
export function operationOptions(flags: OperationFlags): ReadOptions {
  const { namespace, consistency: level } = flags;
  return { namespace, level, trace: flags.trace || flags.verbose };
}

/** Returns a write's id. Without --id it generates one, so that a failure can offer a retry. */
export function writeId(given: string | undefined): NonNullable<Operation['id']> {
  return { text: given ?? randomUUID(), isGiven: given !== undefined };
}

/** Returns the KEY argument, which only `--batch` can omit. @throws KvError KV_USAGE */
export function requireKey<T>(given: T | undefined): T {
  if (given === undefined) throw badUsage('missing KEY');
  return given;
}

/**
 * Connects, runs the operation on every key, and prints the traces.
 * @throws KvError if any key fails, listing the keys that succeeded; Interrupted
 */
export async function runOnKeys<T extends ReadResult | WriteResult>(
  caller: Caller,
  request: KeyRequest<T>,
): Promise<readonly FinishedKey<T>[]> {
  const { flags, id } = request;
  try {
    return await caller.withClient(flags, (client) => runEach(client, caller, request));
  } catch (error) {
    if (!(error instanceof Interrupted) || id?.isGiven !== false) throw error;
    throw new Interrupted(`the write may have taken effect; repeat it only with --id ${id.text}`);
  }
}

async function runEach<T extends ReadResult | WriteResult>(
  client: KvClient,
  printer: Printer,
  { kind, id, keys, flags, raw, operands = [], run, runMany }: KeyRequest<T>,
): Promise<readonly FinishedKey<T>[]> {
  // --trace prints the whole trace, and -v its first line. JSON output has it in the result.
  const showTrace = async (key: Uint8Array, trace: TraceView | undefined): Promise<void> => {
    if (trace === undefined || printer.wantsJson) return;
    const { renderTrace, summariseTrace } = await import('./render-trace.js');
    const render = flags.trace ? renderTrace : summariseTrace;
    await printer.output.note(render(trace, key, printer.noteOptions));
  };
  const settled = await (runMany && keys.length > 1
    ? allKeys(keys, runMany(client))
    : eachKey(keys, (key) => run(client, key)));
  const done = settled.filter((one) => one.kind === 'done');
  for (const { key, result } of done) {
    await showTrace(key, result.trace);
    const { repeated, idExpiresAt } = result.kind === 'written' ? idFacts(id, result) : {};
    if (idExpiresAt === undefined || printer.wantsJson) continue;
    if (repeated === true)
      await printer.note('this id was already applied: showing the first result');
    await printer.note(`the id is remembered until ${idExpiresAt}`);
  }
  if (done.length === settled.length) return done;
  for (const one of settled)
    if (one.kind === 'failed' && one.error instanceof KvError)
      await showTrace(one.key, one.error.trace);
  const level = flags.consistency;
  const given = givenFlags(raw);
  throw settledError(settled, { kind, level, given, operands: operands || undefined, id });
}

/** Runs `--batch` on the file in `files`, or on standard input. */
export async function runBatch(
  caller: Caller & Pick<ClientCommand, 'noteTarget'>,
  { flags, raw, files, snapshotOf }: BatchCall,
  job: BatchJob,
): Promise<void> {
  if (files[1] !== undefined)
    throw badUsage('--batch takes one file, or none to read standard input');
  const [{ Batch }, { Input }, { settleFirst }] = await Promise.all([
    import('../data/batch.js'),
    import('../data/input.js'),
    import('../data/settle-first.js'),
  ]);
  const input = await Input.open(files[0] ?? '-');
  const isLiteral = raw.some(({ flag }) => flag === 'key-encoding');
  // A read changes nothing, so -n alone may send it to another namespace than its lines name.
  const isRedirected = job.kind === 'get' && raw.some(({ flag }) => flag === 'namespace');
  const ignoredFields = [...(flags['ignore-fields'] ?? []), ...(isRedirected ? ['namespace'] : [])];
  const reading = { isLiteral, ignoredFields };
  const write = (text: string): Promise<void> => caller.output.data(text);
  // A closed pipe ends the process before the writes in flight have settled.
  process.exitCode = job.kind === 'get' ? EXIT.done : EXIT.unread;
  const { exit, note } = await settleFirst<BatchEnd>(
    (use) => caller.withClient(flags, use),
    async (client, signal) => {
      const action = job.kind === 'put' ? 'writing keys to' : 'deleting keys from';
      // If no node responds, the batch reports that for each of its keys.
      if (job.kind !== 'get')
        await caller.noteTarget(client, action, job.options.namespace).catch(expected);
      const snapshot = await snapshotOf?.({ client, input, signal });
      return await new Batch(
        { ...job, ...reading },
        { client, snapshot, signal, write, nowMs: Date.now },
      ).run(input);
    },
  ).finally(async () => {
    input.close();
    for (const warning of input.warnings) await caller.note(cleanText(`warning: ${warning}`));
  });
  process.exitCode = exit;
  if (note !== undefined) await caller.note(cleanText(note));
}

type FailedKey = Extract<KeyOutcome<unknown>, { kind: 'failed' }>;

/**
 * Builds one error for a set of operations with failures. Uses the first unknown outcome, or else
 * the first failure. With several keys, lists them by outcome.
 */
export function settledError(
  settled: readonly KeyOutcome<unknown>[],
  operation: Omit<Operation, 'key'>,
): unknown {
  const failed = settled.filter((one) => one.kind === 'failed');
  const first = failed.find(isUnknown) ?? failed[0];
  if (!(first?.error instanceof KvError)) return first?.error;
  const error = operationError(first.error, { ...operation, key: first.key });
  if (settled.length === 1) return error;
  const done = settled.filter((one) => one.kind === 'done');
  const verb = DONE[operation.kind];
  const lines = [
    ...keysLine(verb, done),
    ...keysLine(`may have been ${verb}`, failed.filter(isUnknown)),
    ...keysLine(
      `not ${verb}`,
      failed.filter((one) => !isUnknown(one)),
    ),
  ];
  const isPartlyWritten = verb !== 'read' && done.length > 0;
  return new KvError(error.code, [error.message, ...lines].join('\n'), {
    outcome: isPartlyWritten ? 'unknown' : error.outcome,
    replicas: error.replicas,
    hints: error.hints,
    retryAfterMs: error.retryAfterMs,
    cause: first.error,
  });
}

function isUnknown({ error }: FailedKey): boolean {
  return error instanceof KvError && error.outcome === 'unknown';
}

/** Formats a line such as `deleted: a b c`, unless there are no keys. */
function keysLine(what: string, those: readonly Pick<FailedKey, 'key'>[]): readonly string[] {
  if (those.length === 0) return [];
  return [`${what}: ${namesText(those.map(({ key }) => showKey(key)))}`];
}
