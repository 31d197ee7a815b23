import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { expect, it } from 'vitest';
import { fileFailure, unlessMissing } from '../../../src/host/file-errors.js';
import { fullDiskAdvice } from '../../../src/host/full-disk.js';

type Name = keyof typeof constants.errno;

/** Node.js has no name for EDQUOT and ESTALE. Their code is "Unknown system error -122" or the like. */
function systemError(name: Name): Error {
  const errno = -constants.errno[name];
  const code = getSystemErrorName(errno);
  return Object.assign(new Error(`${code}: ${code}, write`), { errno, code, syscall: 'write' });
}

const failing = (name: Name) => Promise.reject(systemError(name));

it('a used-up quota is named, whether Node.js or LevelDB reports it', () => {
  expect(fileFailure('write a', systemError('EDQUOT')).message).toContain('quota is used up');
  for (const error of [systemError('EDQUOT'), new Error('IO error: 5.ldb: Disk quota exceeded')])
    expect(fullDiskAdvice(error)).toContain('quota is used up');
});

it.each(['ENOENT', 'ESTALE'] as const)('%s means that a file is missing', async (code) => {
  await expect(unlessMissing(failing(code))).resolves.toBeUndefined();
});

it('a path that leads through a file counts as missing only on request', async () => {
  await expect(unlessMissing(failing('ENOTDIR'))).rejects.toMatchObject({ code: 'ENOTDIR' });
  await expect(unlessMissing(failing('ENOTDIR'), 'ENOTDIR')).resolves.toBeUndefined();
  await expect(unlessMissing(failing('EACCES'), 'ENOTDIR')).rejects.toThrow('EACCES');
});
