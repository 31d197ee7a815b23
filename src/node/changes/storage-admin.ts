import type {
  StorageJobRequest,
  StorageJobView,
  StorageView,
  TombstonesView,
} from '../../core/views/storage-views.js';
import { COMPRESSED_FORMAT_NUMBER, DATA_FORMAT_NUMBER } from '../../store/api/format.js';
import { joinedView } from '../joined-view.js';
import type { MetadataService, PeerDirectory } from '../services.js';
import { storageView, type StorageViewParts } from '../views/storage-view.js';
import { tombstonesView, type TombstonesViewParts } from '../views/tombstones-view.js';

export interface StorageAdminParts
  extends StorageViewParts, Omit<TombstonesViewParts, 'store' | 'nameOf'> {
  readonly metadata: MetadataService;
  readonly peers: Pick<PeerDirectory, 'nameOf'>;
}

/** Serves admin queries and maintenance jobs for the local store. */
export class StorageAdmin {
  readonly #parts: StorageAdminParts;

  constructor(parts: StorageAdminParts) {
    this.#parts = parts;
  }

  /** @throws KvError KV_STORE_FAILED */
  async view(): Promise<StorageView> {
    return await storageView(this.#parts);
  }

  /** @throws KvError KV_STORE_FAILED, KV_NOT_READY if the node has not joined a cluster */
  async tombstones(): Promise<TombstonesView> {
    const { metadata, peers } = this.#parts;
    const view = joinedView(metadata);
    return await tombstonesView({ ...this.#parts, nameOf: (id) => peers.nameOf(id) }, view);
  }

  /** The format of the data directory. */
  dataFormat(): number {
    const isPlain = this.#parts.store.engine.logFigures().savedBytes === undefined;
    return isPlain ? DATA_FORMAT_NUMBER : COMPRESSED_FORMAT_NUMBER;
  }

  /** Returns the latest job of each kind. */
  jobs(): readonly StorageJobView[] {
    return this.#parts.jobs.list();
  }

  /** Starts, stops or reports on a storage job. */
  job(request: StorageJobRequest): StorageJobView {
    return this.#parts.jobs.handle(request);
  }
}
