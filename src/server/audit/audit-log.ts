import { join } from 'node:path';
import { KvError } from '../../core/errors.js';
import type { MetadataEntry } from '../../core/metadata/cluster-metadata.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../core/operations.js';
import {
  ENTRY_ACTION,
  type AuditFact,
  type AuditPage,
  type AuditQuery,
} from '../../core/security/audit-views.js';
import type { Caller, MetadataSource } from '../../core/security/caller.js';
import type { AuditSetting } from '../../core/security/security-state.js';
import { TRANSACTION_KEYS_MAX } from '../../core/transaction.js';
import type { AuditSink } from '../../env/audit.js';
import type { NodeEnv } from '../../env/env.js';
import { asError } from '../../stdx/as-error.js';
import { callName, describeChange, RESTORE_BATCH } from '../grpc/audited-calls.js';
import type { CallObserver, ObservedCall } from '../grpc/call-observer.js';
import { AuditFiles } from './audit-files.js';
import { clipped, keyLabel } from './audit-line.js';
import { readPage } from './audit-page.js';
import { Repeats } from './audit-repeats.js';
import { AuditWriter } from './audit-writer.js';

const ROTATION = { fileBytes: 64 * 1024 * 1024, filesKept: 10 } as const;

export interface AuditLogParts extends Pick<NodeEnv, 'clock' | 'log' | 'metrics'> {
  readonly dataDir: string;
  /** Free space that the records of data operations must leave to the store. */
  readonly reserveBytes: number;
  readonly metadata: MetadataSource;
}

interface Series {
  readonly files: AuditFiles;
  readonly writer: AuditWriter;
}

/**
 * A node's record of who did what. Data operations have their own files and queue, because a busy
 * node would otherwise rotate the changes away within minutes.
 */
export class AuditLog implements CallObserver, AuditSink {
  readonly #parts: AuditLogParts;
  readonly #changes: Series;
  readonly #data: Series;
  readonly #repeats: Repeats;
  #node: string | undefined;

  constructor(parts: AuditLogParts) {
    this.#parts = parts;
    const folder = join(parts.dataDir, 'audit');
    const series = (name: string, syncs: boolean, reserveBytes: number): Series => {
      const files = new AuditFiles({ folder, name, syncs, reserveBytes, ...ROTATION });
      return { files, writer: new AuditWriter({ ...parts, name, files }) };
    };
    this.#changes = series('changes', true, 0);
    this.#data = series('data', false, parts.reserveBytes);
    this.#repeats = new Repeats(parts.clock, (fact) => this.#add(this.#changes, fact));
  }

  /** Begins to write. Until the node holds the lock on its directory, records wait in memory. */
  start(node: string): void {
    this.#node = node;
    this.#changes.writer.start(node);
    this.#data.writer.start(node);
  }

  async close(): Promise<void> {
    this.#repeats.endWindow();
    await Promise.all([this.#changes.writer.close(), this.#data.writer.close()]);
  }

  problem(): string | undefined {
    return this.#changes.writer.problem() ?? this.#data.writer.problem();
  }

  record(given: AuditFact, host = given.address): void {
    const { user, action, target = '' } = given;
    const fact = {
      ...given,
      user: user && clipped(user),
      action: clipped(action),
      target: target === '' ? undefined : clipped(target),
    };
    if (isMerged(fact)) this.#repeats.add(fact, host);
    else this.#add(this.#changes, fact);
  }

  applied({ epoch, change, by }: MetadataEntry, description: string): void {
    const fact = {
      action: `${ENTRY_ACTION}${change.kind}`,
      target: clipped(description),
      outcome: 'ok',
      ...by,
    };
    this.#changes.writer.add({ atMs: this.#parts.clock.wallMs(), epoch, fact });
  }

  /** Holds back the response to a change until its record is on disk. */
  call(call: ObservedCall): Promise<void> | undefined {
    const fact = this.#changeOrRefusal(call);
    if (fact !== undefined) this.record(fact, call.caller.address.replace(/:\d+$/, ''));
    else if (call.action === 'read' && this.#setting()?.data === 'all')
      this.#add(this.#data, this.#withoutRequest(call));
    return fact === undefined || isMerged(fact) ? undefined : this.#changes.writer.flush();
  }

  watchesData(): boolean {
    return (this.#setting()?.data ?? 'off') !== 'off';
  }

  operation(
    { user, address, router }: Caller,
    request: ClientRequest,
    result: ClientResult | KvError,
  ): void {
    const setting = this.#setting();
    if (setting === undefined || (setting.data !== 'all' && !isWrite(request))) return;
    const error = result instanceof KvError ? result : undefined;
    const outcome = outcomeOf(error);
    const target = error === undefined ? request.namespace : this.#known(request.namespace);
    for (const { kind, key } of keysOf(request, setting))
      this.#add(this.#data, {
        user,
        address,
        router,
        action: `data.${kind}`,
        target,
        key: keyLabel(key, setting),
        outcome,
        code: error?.code,
      });
  }

  /** Reads one page. @throws KvError KV_UNAVAILABLE if the files cannot be read */
  async read(query: AuditQuery): Promise<AuditPage> {
    const { files, writer } = query.data ? this.#data : this.#changes;
    if (query.position === undefined) await writer.flush();
    try {
      return await readPage(files, query, this.#setting()?.secret ?? '');
    } catch (cause) {
      const message = `cannot read the audit log: ${asError(cause).message}`;
      throw new KvError('KV_UNAVAILABLE', message, { cause });
    }
  }

  #changeOrRefusal(call: ObservedCall): AuditFact | undefined {
    const code = call.error?.code;
    if (code === 'KV_FORBIDDEN') return this.#withoutRequest(call);
    const change = describeChange(call);
    if (change === undefined) return undefined;
    const fact = this.#withoutRequest(call);
    // An invalid request may hold anything, such as a password in the place of a name. A starting
    // node has checked neither the request nor the caller.
    if (code === 'KV_USAGE' || this.#parts.metadata() === undefined) return fact;
    const words = [...change.target, this.#placeOf(call)].filter((word = '') => word !== '');
    return { ...fact, action: change.action, target: words.join(' ') };
  }

  /** Describes a call without any text that the client chose. */
  #withoutRequest(call: ObservedCall): AuditFact {
    const { caller, error } = call;
    return {
      user: caller.user,
      address: caller.address,
      router: caller.router ?? caller.asRouter()?.name,
      action: callName(call),
      target: call.action === 'login' ? undefined : this.#known(call.namespace),
      outcome: outcomeOf(error),
      code: error?.code,
    };
  }

  /** Names the node that a call was forwarded to. */
  #placeOf({ node }: ObservedCall): string | undefined {
    const members = this.#parts.metadata()?.members;
    const member = members?.find(({ nodeId, name }) => node === nodeId || node === name);
    return member === undefined || member.name === this.#node ? undefined : `on ${member.name}`;
  }

  #known(namespace: string | undefined): string | undefined {
    return this.#parts.metadata()?.namespaces.find(({ name }) => name === namespace)?.name;
  }

  #setting(): AuditSetting | undefined {
    return this.#parts.metadata()?.security?.audit;
  }

  #add({ writer }: Series, fact: AuditFact): void {
    const { clock, metadata } = this.#parts;
    writer.add({ atMs: clock.wallMs(), epoch: metadata()?.epoch ?? 0, fact });
  }
}

function isMerged({ action, outcome }: AuditFact): boolean {
  return outcome === 'refused' || outcome === 'failed' || action === RESTORE_BATCH;
}

function outcomeOf(error: KvError | undefined): string {
  if (error === undefined) return 'ok';
  if (error.code === 'KV_FORBIDDEN') return 'refused';
  return error.outcome === 'not_applied' ? 'failed' : 'unknown';
}

/** Lists the keys to record. A condition counts as a read. */
function keysOf(
  request: ClientRequest,
  { data }: AuditSetting,
): readonly { readonly kind: string; readonly key: Uint8Array }[] {
  if (request.kind === 'snapshot') {
    const kind = request.keysOnly ? 'exists' : 'get';
    return request.keys.slice(0, TRANSACTION_KEYS_MAX).map((key) => ({ kind, key }));
  }
  if (request.kind !== 'transact') return [request];
  // A transaction above the limits is rejected, and must not fill the queue.
  const read = data === 'all' ? request.conditions.slice(0, TRANSACTION_KEYS_MAX) : [];
  return [
    ...read.map(({ key }) => ({ kind: 'check', key })),
    ...request.writes.slice(0, TRANSACTION_KEYS_MAX),
  ];
}
