import { KvError } from '../core/errors.js';

/** A temporary file. Closing it deletes it. */
export interface ScratchFile {
  append(bytes: Uint8Array): Promise<void>;
  read(position: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

/** Creates a temporary file. Its owner closes the files that are left after a failure. */
export type Scratch = () => Promise<ScratchFile>;

/** A file that gets its name only when it is complete. */
export interface NewFile extends Pick<ScratchFile, 'append'> {
  commit(): Promise<void>;
}

export interface KeptFile extends Omit<ScratchFile, 'append'> {
  readonly sizeBytes: number;
}

/** The files that the workers of a restore share. They outlive a worker that is killed. */
export interface WorkFolder {
  readonly scratch: Scratch;
  create(name: string): Promise<NewFile>;
  /** Returns undefined if no such file is complete. */
  open(name: string): Promise<KeptFile | undefined>;
  remove(name: string): Promise<void>;
}

export function damagedWork(): KvError {
  return new KvError(
    'KV_IO_FAILED',
    'a temporary file is damaged or missing: stop all workers, and start them with an empty --temp-dir',
  );
}
