import { expect, it } from 'vitest';
import { unlessMissing } from '../../../src/host/file-errors.js';

const failing = (code: string) => Promise.reject(Object.assign(new Error(code), { code }));

it.each(['ENOENT', 'ESTALE'])('%s means that a file is missing', async (code) => {
  await expect(unlessMissing(failing(code))).resolves.toBeUndefined();
});

it('a path that leads through a file counts as missing only on request', async () => {
  await expect(unlessMissing(failing('ENOTDIR'))).rejects.toMatchObject({ code: 'ENOTDIR' });
  await expect(unlessMissing(failing('ENOTDIR'), 'ENOTDIR')).resolves.toBeUndefined();
  await expect(unlessMissing(failing('EACCES'), 'ENOTDIR')).rejects.toThrow('EACCES');
});
