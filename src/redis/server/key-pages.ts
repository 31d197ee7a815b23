import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { decodeCursor } from '../../core/scan/scan-cursor.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import type { CommandContext, Database } from './listener-command.js';

const NOTHING = new Uint8Array(0);
const NO_KEYS: Page = { entries: [], cursor: '', startCursor: '', progress: 1 };

export type Page = Pick<ScanResult, 'entries' | 'cursor' | 'startCursor' | 'progress'>;

/** Where a scan starts, and what it reads. */
export type PageOptions = Partial<
  Pick<
    ScanRequest,
    'prefix' | 'cursor' | 'fromToken' | 'keysOnly' | 'pageSize' | 'tag' | 'olderThanMs'
  >
>;

type Reader = Pick<CommandContext, 'listener'> & {
  readonly client: Pick<CommandContext['client'], 'access' | 'database' | 'isClosing'>;
};

/** Reads the keys of one database, a page at a time. Each page has the whole timeout. */
export class KeyPages {
  readonly database: Database;
  /** Undefined if the namespace does not exist. */
  readonly mode: 'serial' | 'lww' | undefined;
  readonly #context: Reader;

  private constructor(context: Reader, database: Database, mode: KeyPages['mode']) {
    this.#context = context;
    this.database = database;
    this.mode = mode;
  }

  /** A missing namespace has no keys. @throws KvError without the role, and in siblings mode */
  static async open(
    context: Reader,
    action: 'read' | 'write',
    namespace?: string,
  ): Promise<KeyPages> {
    const { access, database } = context.client;
    const name = namespace ?? context.listener.namespaces[database]!;
    const refusal = access.refusal(action, name);
    if (refusal !== undefined) throw refusal;
    const mode = await access.openNamespace(name, { create: false });
    if (mode === 'siblings')
      throw new KvError(
        'KV_WRONG_MODE',
        `namespace ${name} is in siblings mode, which Redis clients cannot use`,
      );
    return new KeyPages(context, { access, namespace: name }, mode);
  }

  /** @throws KvError */
  async read(options: PageOptions): Promise<Page> {
    const { client, listener } = this.#context;
    const { access, namespace } = this.database;
    if (client.isClosing) throw new KvError('KV_NOT_READY', 'the connection is closing');
    if (this.mode === undefined || (options.prefix?.length ?? 0) > LIMITS.keyBytes) return NO_KEYS;
    const filter = { prefix: NOTHING, tag: NOTHING, from: NOTHING, to: NOTHING };
    const request = { namespace, level: '', keysOnly: true, pageSize: 0, cursor: '', ...filter };
    return await access.scan({ ...request, ...options }, listener.settings.timeoutMs);
  }

  /** Returns the millisecond that divides the versions of earlier and later writes. @throws KvError */
  async cutMs(): Promise<number> {
    if (this.mode === undefined) return 0;
    // Any tag keeps the page small.
    const { startCursor } = await this.read({ olderThanMs: 0, tag: Uint8Array.of(0), pageSize: 1 });
    return decodeCursor(startCursor).startedMs;
  }

  /** Yields the pages up to the end of the ring. @throws KvError */
  async *all(options: PageOptions = {}): AsyncGenerator<Page> {
    let page = await this.read(options);
    yield page;
    while (page.cursor !== '') {
      page = await this.read({ ...options, fromToken: undefined, cursor: page.cursor });
      yield page;
    }
  }
}
