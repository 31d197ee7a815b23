import { realpath, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { Args, Flags } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { cleanText } from '../../cli/output/show-key.js';
import { badUsage } from '../../core/errors.js';
import { trySyncDirectory } from '../../host/directories.js';
import { uniqueDraft, writeViaDraft } from '../../host/draft-file.js';
import { fileFailure } from '../../host/file-errors.js';
import { newKeyLine, readKeyFile } from '../../host/objects/key-file.js';
import { parsePath } from '../../host/paths.js';
import { readSecretFile } from '../../host/secret-file.js';
import { errorCode } from '../../stdx/as-error.js';

/** Creates a key file, or adds a key to one. */
export default class BackupKeygen extends BaseCommand {
  static override readonly summary = 'create a key for encrypted backups';

  static override readonly description = `Give the file to every node with --backup-key-file. Its first key encrypts, and all decrypt. No key is ever overwritten. Needs no cluster.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> backup.key',
    '<%= config.bin %> <%= command.id %> backup.key --rotate',
  ];

  static override readonly args = {
    file: Args.string({ description: 'key file to write', required: true, ignoreStdin: true }),
  };

  static override readonly flags = {
    rotate: Flags.boolean({ summary: 'put a new key before those of an existing file' }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupKeygen);
    const path = args.file === '-' ? { wanted: 'name a file' } : parsePath(args.file);
    if (typeof path !== 'string') throw badUsage(`FILE: ${path.wanted}`);
    const file = resolve(path);
    if (flags.rotate) await readKeyFile(file);
    await addKey(flags.rotate ? await realpath(file) : file, flags.rotate).catch(
      (error: unknown) => {
        if (errorCode(error) !== 'EEXIST') throw fileFailure(`write in ${dirname(file)}`, error);
        throw badUsage(`${file} already exists: use --rotate to add a key to it`);
      },
    );
    const [id = '', ...earlierIds] = (await readKeyFile(file)).map((key) => key.id);
    await this.print({
      result: { file, id, earlierIds },
      text: () =>
        `wrote key ${id} to ${cleanText(file)}\nkeep a copy outside the cluster: its backups cannot be restored without it\n`,
    });
  }
}

async function addKey(path: string, exists: boolean): Promise<void> {
  const options = { draft: uniqueDraft(path, 'new'), mode: 0o600, mustBeNew: !exists };
  await writeViaDraft(path, { sync: 'if-supported', ...options }, async (file) => {
    await file.writeFile(newKeyLine() + (exists ? readSecretFile(path) : ''));
    if (!exists) return;
    // The node must still be able to read a file that root rotates.
    const { uid, gid, mode } = await stat(path);
    await file.chown(uid, gid);
    await file.chmod(mode);
  });
  await trySyncDirectory(dirname(path));
}
