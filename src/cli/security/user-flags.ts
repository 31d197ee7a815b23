import { Args, Flags } from '@oclif/core';
import { badUsage } from '../../core/errors.js';
import { checkPassword } from '../../core/security/password-rules.js';
import { ROLES } from '../../core/security/security-state.js';
import { hasUser } from '../confirm.js';
import { pathFlag } from '../flags.js';
import { promptPassword, readPasswordFile } from './password.js';

export const USER_ARGS = {
  name: Args.string({ description: 'user name', ignoreStdin: true, required: true }),
};

export const roleFlag = Flags.option({
  options: ROLES,
  multiple: true,
  multipleNonGreedy: true,
  delimiter: ',',
  summary: 'role; repeat for several',
});

/** Reads no variable: a default namespace must not change what a grant covers. */
export const SCOPE_FLAG = {
  namespace: Flags.string({
    char: 'n',
    helpValue: 'NAME',
    multiple: true,
    multipleNonGreedy: true,
    delimiter: ',',
    summary: 'namespace of the role; repeat for several; default: all, including future ones',
  }),
};

const NO_INPUT_FLAG = { 'no-input': Flags.boolean({ summary: 'never prompt' }) };

export const CONFIRM_USER_FLAGS = {
  confirm: Flags.string({
    helpValue: 'NAME',
    summary: 'confirm without a prompt by giving the user name',
  }),
  ...NO_INPUT_FLAG,
};

export const NEW_PASSWORD_FLAGS = {
  'new-password-file': pathFlag({
    helpValue: 'FILE',
    summary: 'read the new password from this file; /dev/stdin reads a pipe',
  }),
  ...NO_INPUT_FLAG,
};

/** Reads a new password from its file, or asks for it twice. @throws KvError, Interrupted */
export async function newPassword(
  name: string,
  flags: { readonly 'new-password-file': string | undefined; readonly 'no-input': boolean },
): Promise<string> {
  const file = flags['new-password-file'];
  if (file === undefined && (flags['no-input'] || !hasUser()))
    throw badUsage('cannot ask for a password here: pass --new-password-file FILE');
  const password =
    file === undefined
      ? await promptPassword(`New password for ${name}: `)
      : readPasswordFile(file);
  checkPassword(password);
  if (file === undefined && (await promptPassword('Repeat it: ')) !== password)
    throw badUsage('the two passwords differ; nothing was done');
  return password;
}
