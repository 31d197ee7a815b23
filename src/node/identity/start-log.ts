import { KvError } from '../../core/errors.js';
import type { Lineage, PastStart } from '../../core/messages.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import {
  count,
  flag,
  JsonReader,
  listOf,
  objectOf,
  oneOf,
  optional,
  text,
} from '../../core/metadata/json-reader.js';
import type { Disk } from '../../env/storage.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { SeenStart } from './peer-memory.js';

/** Name of the file in the data directory. */
export const STARTS_FILE = 'starts.json';
const STARTS_MAX = 16;
/**
 * After an accepted rollback, the boot counter jumps to the next multiple of this, to pass the
 * boots that peers have seen but the image does not know.
 */
const BOOT_LEAP = 1_000;
const REFUSALS = ['KV_ROLLED_BACK', 'KV_CLONE', 'KV_IDENTITY_REMOVED'] as const;

interface StartRecords {
  /**
   * The recent starts, oldest first. `contact` is a checksum of the peer boot records at that
   * start, so it differs between two starts if the node heard of a peer between them.
   */
  readonly starts: readonly (PastStart & { readonly contact: number })[];
  readonly acceptedBoot: number;
  readonly abstains: boolean;
  /** When the file system created the directory, as of its latest start. */
  readonly birth?: string | undefined;
  /** When the node began to create or join its cluster. */
  readonly sinceMs?: number | undefined;
  /** Why the node stopped as the rival of another cluster. */
  readonly rival?: string | undefined;
  readonly refusal?:
    | {
        readonly code: (typeof REFUSALS)[number];
        readonly message: string;
        readonly highestBoot?: number | undefined;
      }
    | undefined;
}

const EMPTY: StartRecords = { starts: [], acceptedBoot: 0, abstains: false };

/**
 * What a data directory remembers of its own starts: where each began, and whether a peer refused
 * one. A refusal must outlive the process, because the next start may meet other peers.
 */
export class StartLog {
  readonly #disk: Disk;
  /** Serialises the writes. Only a refusal and the end of the abstention can overlap. */
  readonly #turn = new Semaphore({ permits: 1, maxWaiting: 2 });
  #stored: StartRecords;

  private constructor(disk: Disk, stored: StartRecords) {
    this.#disk = disk;
    this.#stored = stored;
  }

  /** @throws KvError the refusal of an earlier start, unless accepting a rollback overrides it */
  static async open(disk: Disk, acceptsRollback: boolean): Promise<StartLog> {
    const bytes = await disk.readFile(STARTS_FILE);
    const log = new StartLog(disk, bytes === undefined ? EMPTY : parse(bytes));
    const { refusal } = log.#stored;
    if (refusal !== undefined && (!acceptsRollback || refusal.code === 'KV_IDENTITY_REMOVED'))
      throw new KvError(refusal.code, refusal.message, { highestBoot: highestBootOf(refusal) });
    return log;
  }

  /** @throws KvError KV_CLUSTER_MISMATCH if an earlier start ended as the rival of a cluster */
  refuseRival(): void {
    if (this.#stored.rival !== undefined)
      throw new KvError('KV_CLUSTER_MISMATCH', this.#stored.rival);
  }

  sinceMs(): number | undefined {
    return this.#stored.sinceMs;
  }

  lineage(isTentative: boolean): Lineage {
    const { starts, acceptedBoot } = this.#stored;
    return { starts, acceptedBoot, isTentative };
  }

  /** Whether the node may have forgotten metadata votes that still matter. */
  abstains(): boolean {
    return this.#stored.abstains;
  }

  /**
   * Returns the boot with which an accepted rollback continues. The directory stays refused until
   * `noteStart`, because peers may no longer recognise it.
   * @throws KvError KV_STORE_FAILED
   */
  async beginRollback(lastBoot: number): Promise<number> {
    const refusal =
      this.#stored.refusal ?? unknownAge('a start with --accept-rollback was interrupted');
    await this.#update({ refusal, abstains: true });
    const highest = Math.max(lastBoot, highestBootOf(refusal) ?? 0);
    return (Math.floor(highest / BOOT_LEAP) + 1) * BOOT_LEAP;
  }

  /**
   * Whether the directory was copied since its latest start. If so, the original may have
   * acknowledged writes and votes that the copy lacks.
   */
  isCopy(birth: string | undefined): boolean {
    return birth !== undefined && birth !== (this.#stored.birth ?? birth);
  }

  /** Records the directory's birth, and whether it may lack votes. @throws KvError KV_STORE_FAILED */
  async noteBirth(birth: string | undefined, mayLackVotes: boolean): Promise<void> {
    if (birth !== this.#stored.birth)
      await this.#update({ birth, abstains: this.abstains() || mayLackVotes });
  }

  /**
   * Records this start, and `sinceMs` for a new node. Call it before any contact with peers.
   * @throws KvError KV_STORE_FAILED
   */
  async noteStart(
    start: PastStart,
    peers: Iterable<SeenStart>,
    sinceMs = this.#stored.sinceMs,
  ): Promise<void> {
    let contact = 0;
    for (const { boot, sequence } of peers) contact = (contact + boot + sequence) % 2 ** 32;
    const latest = { contact, ...start };
    if (this.#stored.refusal !== undefined) {
      const acceptedBoot = start.boot;
      await this.#update({ starts: [latest], acceptedBoot, refusal: undefined, rival: undefined });
      return;
    }
    const starts = [...this.#stored.starts, latest];
    // When the list is full, drop a start from within a series that had no contact with peers, or
    // else the oldest. Otherwise restarts in isolation would push out the start that exposes an old
    // image.
    const unseen = starts.findIndex((one, i) =>
      [i - 2, i - 1, i + 1].every((at) => starts[at]?.contact === one.contact),
    );
    if (starts.length > STARTS_MAX) starts.splice(Math.max(0, unseen), 1);
    await this.#update({ starts, sinceMs, rival: undefined });
  }

  /** Records a refusal of this node's identity or cluster. @throws KvError KV_STORE_FAILED */
  async noteRefusal(error: KvError): Promise<void> {
    const code = REFUSALS.find((one) => one === error.code);
    const message = `this data directory was refused earlier: ${error.message}`;
    const highestBoot = error.highestBoot ?? 0;
    if (code !== undefined) await this.#update({ refusal: { code, message, highestBoot } });
    else if (error.code === 'KV_CLUSTER_MISMATCH') await this.#update({ rival: message });
  }

  /** @throws KvError KV_STORE_FAILED */
  async endAbstention(): Promise<void> {
    await this.#update({ abstains: false });
  }

  async #update(change: Partial<StartRecords>): Promise<void> {
    await this.#turn.run(async () => {
      const next = { ...this.#stored, ...change };
      await this.#disk.replaceFile(STARTS_FILE, utf8Encode(`${canonicalJson(next)}\n`));
      this.#stored = next;
    });
  }
}

/** A refusal that was stored without `highestBoot` has the boots only in its message. */
function highestBootOf(refusal: NonNullable<StartRecords['refusal']>): number | undefined {
  const boots = [...refusal.message.matchAll(/ boot (\d+)/g)].map(([, boot]) => Number(boot));
  return refusal.highestBoot ?? (boots.length === 0 ? undefined : Math.max(...boots));
}

function unknownAge(why: string): NonNullable<StartRecords['refusal']> {
  const message = `${why}, so this data directory may be an old disk image: start it with --accept-rollback --confirm NAME`;
  return { code: 'KV_ROLLED_BACK', message };
}

/** Parses the file. A damaged one counts as a refusal, because it may have held one. */
function parse(bytes: Uint8Array): StartRecords {
  const start = { boot: count, nonce: text, sequence: count, epoch: count, contact: count };
  try {
    return JsonReader.parse(bytes, 'it').pick({
      starts: listOf(objectOf(start)),
      acceptedBoot: count,
      abstains: flag,
      birth: optional(text),
      sinceMs: optional(count),
      rival: optional(text),
      refusal: optional(
        objectOf({ code: oneOf(REFUSALS), message: text, highestBoot: optional(count) }),
      ),
    });
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return { ...EMPTY, refusal: unknownAge(`${STARTS_FILE} is damaged (${error.message})`) };
  }
}
