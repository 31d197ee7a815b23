import { Flags } from '@oclif/core';
import type { SecurityOptions } from '../../client/credentials.js';
import { pathFlag } from '../flags.js';

/** The same names serve as flags and as the keys of a context. */
export const LOGIN_NAMES = ['ca', 'cert', 'cert-key', 'user', 'password-file'] as const;

/** Whom to trust and how to log in. All but `user` are paths. */
export type Login = { readonly [Name in (typeof LOGIN_NAMES)[number]]?: string | undefined };

/** `cert-key` is `KV_CERT_KEY`. */
export function loginVariable(name: string): string {
  return `KV_${name.toUpperCase().replaceAll('-', '_')}`;
}

/** Builds the login flags, each with the options that `extra` returns. */
export function loginFlags(
  extra: (name: string) => { readonly env?: string; readonly helpGroup?: string },
) {
  return {
    ca: pathFlag({
      summary: "connect with TLS, trusting this authority's certificate",
      ...extra('ca'),
    }),
    cert: pathFlag({ summary: 'log in with this certificate', ...extra('cert') }),
    // Some commands have their own --key, for a key in the store.
    'cert-key': pathFlag({
      summary: "the certificate's private key [default: NAME.key beside it]",
      ...extra('cert-key'),
    }),
    user: Flags.string({
      helpValue: 'NAME',
      summary: 'log in as this user, with a password',
      ...extra('user'),
    }),
    'password-file': pathFlag({
      summary: "file with the user's password [default: KV_PASSWORD, then a prompt]",
      ...extra('password-file'),
    }),
  };
}

/** The context and login flags of every command that connects. */
export const LOGIN_FLAGS = {
  context: Flags.string({
    helpGroup: 'CONNECTION',
    helpValue: 'NAME',
    summary: 'saved endpoints and login, or none [default: the current context]',
    env: 'KV_CONTEXT',
  }),
  ...loginFlags((name) => ({ helpGroup: 'CONNECTION', env: loginVariable(name) })),
};

/** A login that has been read, and the files that renew it. Plain data, which workers can receive. */
export type LoadedLogin = SecurityOptions & { readonly files?: Login | undefined };
