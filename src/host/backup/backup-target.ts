import { isBucket, S3_SCHEME } from '../../core/backup/backup-spec.js';
import { KvError } from '../../core/errors.js';
import { DirectoryStore } from '../objects/directory-store.js';
import { encryptedStore } from '../objects/encrypted-store.js';
import { readKeyFile } from '../objects/key-file.js';
import type { ObjectStore } from '../objects/object-store.js';
import type { S3Target } from '../objects/s3-call.js';
import { openS3Store } from '../objects/s3-store.js';
import { draftOf, parseFolderName } from './layout.js';

/** The settings with which a process reaches backups. */
export interface BackupAccess {
  readonly s3Endpoint?: string | undefined;
  readonly s3Addressing?: S3Target['addressing'];
  readonly backupKeyFile?: string | undefined;
  /** The content of that file, for a process that cannot open it, such as another's pipe. */
  readonly backupKeyText?: string | undefined;
}

/** Holds one node's parts of the backups that have one key, or none. */
export interface BackupFolder {
  readonly store: ObjectStore;
  readonly name: string;
  /** Its path or URL. */
  readonly path: string;
  readonly isDirectory: boolean;
  readonly keyId: string | undefined;
  /** Set if this process lacks the key. It can then only list the folder. */
  readonly locked: KvError | undefined;
}

/** A backup directory or bucket. */
export interface BackupTarget {
  /** The whole of it, without encryption. */
  readonly root: ObjectStore;
  folder(name: string): BackupFolder;
  /** Lists the folders of all nodes, or of these, by name. @throws KvError */
  folders(nodes?: readonly { readonly nodeId: string }[]): Promise<readonly BackupFolder[]>;
}

/** @throws KvError KV_USAGE, KV_CONFIG_INVALID */
export async function openTarget(
  dir: string,
  {
    s3Endpoint: endpoint,
    s3Addressing: addressing,
    backupKeyFile,
    backupKeyText,
  }: BackupAccess = {},
): Promise<BackupTarget> {
  const keys = backupKeyFile === undefined ? [] : await readKeyFile(backupKeyFile, backupKeyText);
  const isDirectory = !isBucket(dir);
  const [bucket = '', ...prefix] = dir.slice(S3_SCHEME.length).replace(/\/+$/, '').split('/');
  const plain = isDirectory
    ? new DirectoryStore(dir, draftOf)
    : await openS3Store({ bucket, prefix: prefix.join('/'), endpoint, addressing });
  const lacking = (keyId: string): KvError => {
    const advice =
      backupKeyFile === undefined ? 'set --backup-key-file' : `add it to ${backupKeyFile}`;
    return new KvError('KV_CONFIG_INVALID', `the backup in ${dir} needs key ${keyId}: ${advice}`);
  };
  const folder = (name: string): BackupFolder => {
    const keyId = parseFolderName(name)?.keyId;
    const key = keys.find(({ id }) => id === keyId);
    const store = key === undefined ? plain : encryptedStore(plain, [key]);
    const locked = keyId !== undefined && key === undefined ? lacking(keyId) : undefined;
    return { store, name, path: plain.locate(name), isDirectory, keyId, locked };
  };
  const folders: BackupTarget['folders'] = async (nodes) => {
    const names: string[] = [];
    for await (const page of plain.list(''))
      for (const { name, isFolder } of page) {
        const owner = isFolder ? parseFolderName(name)?.nodeId : undefined;
        if (nodes?.some(({ nodeId }) => nodeId === owner) ?? owner !== undefined) names.push(name);
      }
    return names.sort().map(folder);
  };
  return { root: plain, folder, folders };
}

/** Whether its segments are files like those of a log, which can be linked and read at any position. */
export function hasPlainFiles({ isDirectory, keyId }: BackupFolder): boolean {
  return isDirectory && keyId === undefined;
}
