import { posix, resolve } from 'node:path';
import { Args, Flags, type Interfaces } from '@oclif/core';
import {
  BACKUP_LIMITS,
  checkBackupSpec,
  isBucket,
  refuseCredentials,
  refuseOtherData,
  usesBucket,
  type BackupSpec,
} from '../../core/backup/backup-spec.js';
import { badUsage } from '../../core/errors.js';
import type { BackupAccess } from '../../host/backup/backup-target.js';
import { parsePath, parseS3Endpoint } from '../../host/paths.js';
import { readSecretFile } from '../../host/secret-file.js';
import { formatSize, parseSize } from '../../stdx/size.js';
import { pathFlag } from '../flags.js';

/** A backup directory on this machine, as an absolute path, or a bucket. */
export const dirArg = Args.custom({
  ignoreStdin: true,
  parse: async (text) => localPath(expanded(text)),
});

/** A backup directory on each node, for `specOf`. */
export const nodeDirArg = Args.custom({ ignoreStdin: true, parse: async (text) => expanded(text) });

const endpointFlag = Flags.custom({
  helpValue: 'URL',
  env: 'KV_S3_ENDPOINT',
  parse: async (text) => {
    const endpoint = parseS3Endpoint(text);
    if (typeof endpoint === 'string') return endpoint;
    throw badUsage(`--s3-endpoint or KV_S3_ENDPOINT: ${endpoint.wanted}`);
  },
});

/** The flags of the commands that read backups themselves. */
export const ACCESS_FLAGS = {
  's3-endpoint': endpointFlag({ summary: 'S3 server, if it is not AWS' }),
  's3-addressing': Flags.option({ options: ['path', 'virtual'] as const })({
    helpValue: 'STYLE',
    env: 'KV_S3_ADDRESSING',
    summary: 'path, or virtual to name the bucket in the host [default: path]',
  }),
  'backup-key-file': pathFlag({ env: 'KV_BACKUP_KEY_FILE', summary: 'keys of encrypted backups' }),
};

/** Reads the key file, which may be a pipe. @throws KvError KV_CONFIG_INVALID */
export function accessOf(
  flags: Partial<Interfaces.InferredFlags<typeof ACCESS_FLAGS>>,
): BackupAccess {
  const { 's3-endpoint': s3Endpoint, 's3-addressing': s3Addressing } = flags;
  const backupKeyFile = flags['backup-key-file'];
  const backupKeyText = backupKeyFile === undefined ? undefined : readSecretFile(backupKeyFile);
  return { s3Endpoint, s3Addressing, backupKeyFile, backupKeyText };
}

/** The flags that manual and scheduled backups share. */
export const SPEC_FLAGS = {
  to: pathFlag({
    helpValue: 'DIR',
    summary: 'also copy the backup to this directory on each node, or to s3://BUCKET/PREFIX',
  }),
  's3-endpoint': endpointFlag({ summary: 'S3 server; the nodes must have the same setting' }),
  // KV_NAMESPACE is ignored, because it would silently leave data out.
  namespace: Flags.string({
    char: 'n',
    helpValue: 'NAME',
    summary: 'need and restore only this namespace; repeat for several [default: all]',
    multiple: true,
    multipleNonGreedy: true,
  }),
  'with-other-data': Flags.boolean({
    summary: 'with -n: accept that the files hold the data of the other namespaces too',
  }),
  rate: Flags.custom<number>({
    helpValue: 'SIZE',
    summary: `bytes per second that each node may copy [default: ${formatSize(BACKUP_LIMITS.bytesPerSecond.default)}]`,
    parse: async (text) => {
      const bytes = parseSize(text.replace(/\/s$/, ''));
      if (bytes !== undefined) return bytes;
      throw badUsage(`--rate: ${JSON.stringify(text)} is not a size, such as 20MiB`);
    },
  })(),
};

/**
 * @param former gives the value of each flag that is left out
 * @throws KvError KV_USAGE
 */
export function specOf(
  dir: string,
  flags: Partial<Interfaces.InferredFlags<typeof SPEC_FLAGS>>,
  former: Partial<BackupSpec> = {},
): BackupSpec {
  const spec = {
    dir: nodePath(dir),
    to: flags.to === undefined ? former.to : nodePath(flags.to),
    namespaces: [...new Set(flags.namespace ?? former.namespaces)],
    bytesPerSecond: flags.rate ?? former.bytesPerSecond ?? BACKUP_LIMITS.bytesPerSecond.default,
  };
  checkBackupSpec(spec);
  if (flags.namespace !== undefined) refuseOtherData(spec, flags['with-other-data']);
  return usesBucket(spec) ? { s3Endpoint: flags['s3-endpoint'], ...spec } : spec;
}

function expanded(text: string): string {
  const path = parsePath(text);
  if (typeof path === 'string') return path;
  throw badUsage(`DIR: ${JSON.stringify(text)}: ${path.wanted}`);
}

/** No node runs on Windows, so a path there says nothing about a node's directories. */
function nodePath(path: string): string {
  if (process.platform !== 'win32' || isBucket(path)) return localPath(path);
  if (posix.isAbsolute(path)) return posix.resolve(path);
  throw badUsage(
    `${JSON.stringify(path)} is not an absolute path on the nodes: use one such as /var/backups/kv`,
  );
}

/** Refuses `gs://bucket` and `host:/path`, which would otherwise become local folders. */
function localPath(path: string): string {
  refuseCredentials(path);
  if (isBucket(path)) return path.replace(/(?<=[^/:])\/+$/, '');
  const hasDrive = process.platform === 'win32' && /^[a-z]:/i.test(path);
  if (hasDrive || !/^[^/]+:\//.test(path)) return resolve(path);
  throw badUsage(
    `${JSON.stringify(path)} is not a directory: use s3://BUCKET/PREFIX, or mount the remote storage and use its path`,
  );
}

/** Parses `HH:MM` to milliseconds after midnight. */
export const timeOfDayFlag = Flags.custom<number>({
  helpValue: 'HH:MM',
  parse: async (text, _context, { name }) => {
    const found = /^([01]?\d|2[0-3]):([0-5]\d)$/.exec(text);
    if (found !== null) return (Number(found[1]) * 60 + Number(found[2])) * 60_000;
    throw badUsage(`--${name}: ${JSON.stringify(text)} is not a time of day, such as 02:30`);
  },
});
