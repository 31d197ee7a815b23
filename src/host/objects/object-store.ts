/** An object or a folder, named without its parent. */
export interface ObjectEntry {
  readonly name: string;
  readonly isFolder: boolean;
  /** The size of the content, if the listing gives it at no cost. */
  readonly bytes?: number | undefined;
}

export interface Content {
  /** The size of the whole object. */
  readonly bytes: number;
  /** Can be iterated once. A chunk is valid only until the next is asked for. */
  readonly chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export interface Removed {
  /** Whether the storage only hid the objects, as a bucket with versioning does. */
  readonly keepsVersions: boolean;
}

export interface ReadOptions {
  /** Ends the chunks after this many bytes, and fetches little more. */
  readonly maxBytes?: number | undefined;
  /** Asks for what the disk holds, not the page cache. */
  readonly isUncached?: boolean;
}

/**
 * A directory or a bucket. Names are relative, with `/` between folders. Failures are `KvError`s
 * that name the object: KV_BACKUP_DAMAGED for bad content, KV_IO_FAILED if it may be intact.
 */
export interface ObjectStore {
  /** Returns the path or URL of a name, for messages. */
  locate(name: string): string;
  /** Yields a folder's entries in pages, in any order. The root is `''`; a missing folder is empty. */
  list(folder: string): AsyncIterable<readonly ObjectEntry[]>;
  /**
   * Lends the content to `use`, which may stop early, and whose errors pass unchanged. Returns
   * undefined if there is no such object.
   */
  read<T>(
    name: string,
    use: (content: Content) => Promise<T>,
    options?: ReadOptions,
  ): Promise<T | undefined>;
  /**
   * Durably creates or replaces an object, in bounded memory. No part of it ever shows, even if the
   * chunks fail or are too few. Their errors pass unchanged. A name has one writer at a time.
   */
  write(name: string, content: Content, signal?: AbortSignal): Promise<void>;
  /** Removes those of the objects that exist, in any order. */
  remove(names: readonly string[]): Promise<Removed>;
}
