import { KvError } from '../../core/errors.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../core/operations.js';
import { formatVersion } from '../../core/version/version.js';
import type { Clock } from '../../env/clock.js';
import { utf8Decode } from '../../stdx/bytes.js';
import type { Findings } from './findings.js';

interface WatchedWrite {
  readonly key: string;
  open: number;
  served: number;
  missed: number;
  hints: number;
}

/**
 * Checks one client's direct writes. If a quorum has stored one, and the client sent it to no
 * coordinator, it asks for a hint for each replica that missed it (`missed-without-hint`).
 */
export class DirectWatch {
  readonly #client: Pick<Clock, 'after'> & { readonly name: string };
  readonly #findings: Findings;
  /** By version. */
  readonly #writes = new Map<string, WatchedWrite>();

  constructor(client: Pick<Clock, 'after'> & { readonly name: string }, findings: Findings) {
    this.#client = client;
    this.#findings = findings;
  }

  /** Stops watching a write, because its client has died. */
  forget(request: ClientRequest): void {
    this.#writes.delete(idOf(request));
  }

  /** Notes a request, and returns the listener for its result. */
  sent(request: ClientRequest): ((result: ClientResult | KvError) => void) | undefined {
    const { direct } = request;
    const key = utf8Decode(request.key);
    if (direct?.role === 'hint')
      for (const write of this.#writes.values()) if (write.key === key) write.hints += 1;
    if (!isWrite(request)) return undefined;
    const id = idOf(request);
    if (direct === undefined) this.#writes.delete(id);
    if (direct?.role === 'counted')
      this.#writes.set(id, { key, open: 0, served: 0, missed: 0, hints: 0 });
    const write = this.#writes.get(id);
    if (direct === undefined || write === undefined) return undefined;
    write.open += 1;
    return (result) => {
      const declined = result instanceof KvError ? 'down' : result.direct?.declined;
      if (declined === undefined) write.served += 1;
      else if (declined !== 'differ') write.missed += 1;
      if (--write.open === 0) this.#client.after(0, () => this.#check(id, write, direct.needed));
    };
  }

  #check(id: string, { key, served, missed, hints }: WatchedWrite, needed: number): void {
    if (!this.#writes.delete(id) || served < needed || hints >= missed) return;
    const message = `a replica missed ${id} of ${key}, and ${this.#client.name} asked for no hint`;
    this.#findings.add('missed-without-hint', message, { key });
  }
}

function idOf(request: ClientRequest): string {
  return isWrite(request) && request.version !== undefined ? formatVersion(request.version) : '';
}
