import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import type { NamespaceSpec } from '../../core/metadata/cluster-metadata.js';
import type { KeyCondition, Transaction, TransactionWrite } from '../../core/transaction.js';
import { formatVersion, parseVersion, type Version } from '../../core/version/version.js';
import { assert } from '../../stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import type { SimCluster } from '../sim-cluster.js';
import type { Cell, Change, SerialIntent, SerialOutcome, Test } from './check-serial.js';

export const NAMESPACE = 'serial';
const CREATE_MS = 15_000;
/** Large enough that the store keeps the value outside its index. */
const LARGE_BYTES = 3_000;

/** Where the cells of one history are, and how a client reads them together. */
export interface Layout {
  keyOf(partition: string, cell: Cell): string;
  scan(client: KvClient, partition: string, reverse?: boolean): Promise<SerialOutcome>;
}

export const ONE_TAG: Layout = { keyOf, scan };

/** An intent with its target. */
export interface TargetedIntent extends SerialIntent {
  readonly partition: string;
  readonly layout?: Layout | undefined;
  /** The user's id of a transaction. */
  readonly id?: string | undefined;
  /** Called when a read returns a record that has an expiry. */
  readonly onExpiry?: ((expiresAtMs: number, found: boolean) => void) | undefined;
  readonly onError?: ((error: KvError) => void) | undefined;
  /** Called when a write is acknowledged. */
  readonly onWritten?: ((repeated: boolean) => void) | undefined;
}

/** Creates the serial namespace of a simulated cluster. */
export async function createNamespace(
  cluster: SimCluster,
  spec: Partial<NamespaceSpec> = {},
): Promise<void> {
  const namespace: NamespaceSpec = {
    name: NAMESPACE,
    mode: 'serial',
    replication: undefined,
    defaultTtlMs: undefined,
    defaultLevel: 'serial',
    ...spec,
  };
  const [run] = cluster.running();
  assert(run !== undefined, 'a node is running');
  const created = run.node.metadata.change(
    ({ metadata }) =>
      metadata.namespaces.some(({ name }) => name === namespace.name)
        ? undefined
        : { kind: 'create-namespace', namespace },
    CREATE_MS,
  );
  await cluster.scheduler.settle(created, CREATE_MS);
}

export function keyOf(partition: string, cell: Cell): string {
  return cell === 'note' ? partition : `{${partition}}:${cell}`;
}

/** Runs an intent through the client library. */
export async function perform(client: KvClient, intent: TargetedIntent): Promise<SerialOutcome> {
  const { partition, layout = ONE_TAG } = intent;
  try {
    if (intent.isScan === true) return await layout.scan(client, partition, intent.reverse);
    if (intent.get === undefined) {
      const written = await write(client, intent);
      intent.onWritten?.(written.repeated === true);
      return outcomeOf(intent, written);
    }
    const read = await client.get(layout.keyOf(partition, intent.get), { namespace: NAMESPACE });
    if (read.expiresAtMs !== undefined) intent.onExpiry?.(read.expiresAtMs, read.found);
    return outcomeOf(intent, read);
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    intent.onError?.(error);
    return outcomeOf(intent, error);
  }
}

async function scan(client: KvClient, tag: string, reverse?: boolean): Promise<SerialOutcome> {
  const values = new Map<string, string>();
  for await (const { entries } of client.scan({ tag, reverse, namespace: NAMESPACE }).pages()) {
    // Only one page is a snapshot, and a slow one may end early.
    if (values.size > 0 && entries.length > 0) return { kind: 'not_applied', code: 'two pages' };
    for (const entry of entries) values.set(entry.keyText(), entry.text());
  }
  const a = values.get(keyOf(tag, 'a')) ?? '';
  const b = values.get(keyOf(tag, 'b')) ?? '';
  return { kind: 'scanned', a, b, version: '' };
}

interface Result {
  readonly value?: Uint8Array | undefined;
  readonly version: Version | undefined;
  readonly sums?: readonly bigint[] | undefined;
  readonly repeated?: boolean | undefined;
}

/** Translates the result of a client or a coordinator for the checker. */
export function outcomeOf({ get, tests }: SerialIntent, result: Result | KvError): SerialOutcome {
  if (!(result instanceof KvError)) {
    const { value, sums = [] } = result;
    const version = result.version ? formatVersion(result.version) : '';
    if (get === undefined) return { kind: 'applied', sums: sums.map(Number), version };
    return { kind: 'saw', cell: get, value: value ? utf8Decode(value).trimEnd() : '', version };
  }
  const { code, condition, outcome } = result;
  if (outcome === 'unknown') return { kind: 'unknown', code };
  // An error omits a large value.
  if (condition === undefined || (condition.found && condition.value === undefined))
    return { kind: 'not_applied', code };
  return outcomeOf({ get: tests?.[condition.index]?.cell }, condition);
}

export function transactionOf({
  partition,
  layout = ONE_TAG,
  tests = [],
  changes = [],
}: TargetedIntent): Transaction<KeyCondition> {
  const bytesOf = ({ cell }: Test | Change): Uint8Array =>
    utf8Encode(layout.keyOf(partition, cell));
  return {
    conditions: tests.map((test) => conditionOf(bytesOf(test), test)),
    writes: changes.map((change) => writeOf(bytesOf(change), change)),
  };
}

function write(client: KvClient, intent: TargetedIntent): Promise<Result> {
  const { id } = intent;
  const { conditions, writes } = transactionOf(intent);
  const plain =
    conditions.length === 0 && writes.length === 1 && id === undefined ? writes[0] : undefined;
  if (plain?.kind === 'put')
    return client.put(plain.key, plain.value, { namespace: NAMESPACE, ttlMs: plain.ttlMs });
  if (plain?.kind === 'delete') return client.delete(plain.key, { namespace: NAMESPACE });
  return client.transact({ conditions, writes }, { namespace: NAMESPACE, id });
}

function conditionOf(key: Uint8Array, test: Test): KeyCondition {
  if ('atLeast' in test)
    return { key, kind: 'number', comparison: '>=', operand: BigInt(test.atLeast) };
  const version = parseVersion(test.version ?? '');
  if (version !== undefined) return { key, kind: 'version', version };
  return test.is === '' ? { key, kind: 'absent' } : { key, kind: 'value', value: padded(test.is) };
}

function writeOf(key: Uint8Array, change: Change): TransactionWrite {
  if ('add' in change) return { key, kind: 'add', amount: BigInt(change.add), ttlMs: undefined };
  return change.set === ''
    ? { key, kind: 'delete' }
    : { key, kind: 'put', value: padded(change.set), ttlMs: change.ttlMs };
}

/** Makes about one value in ten large, but no counter. */
function padded(value: string): Uint8Array {
  return utf8Encode(
    value.endsWith('0') && Number.isNaN(Number(value)) ? value.padEnd(LARGE_BYTES) : value,
  );
}
