import { existsSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { Flags } from '@oclif/core';
import { devDir } from '../../host/dev-state.js';
import { badUsage } from '../../core/errors.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { DEV_CLUSTER, devPaths, isSecure } from '../dev/dev-dir.js';
import { durationFlag, pathFlag } from '../flags.js';
import { Authority, pathsIn } from './authority.js';
import { configDir } from './config-dir.js';
import { checkedName } from './names.js';

/** Selects an authority. */
export const AUTHORITY_FLAGS = {
  cluster: Flags.string({
    helpValue: 'NAME',
    summary: 'cluster whose authority to use [default: the only one]; with --authority, its name',
  }),
  authority: pathFlag({
    helpValue: 'DIR',
    summary: "the authority's directory [default: ~/.config/kv/certs/CLUSTER]",
  }),
};

/** Flags for issuing a certificate. */
export const ISSUE_FLAGS = {
  ...AUTHORITY_FLAGS,
  out: pathFlag({ helpValue: 'DIR', summary: 'also copy the three files to this directory' }),
  lifetime: durationFlag({ summary: 'how long the certificate is valid [default: 365d]' }),
};

interface AuthorityChoice {
  readonly cluster?: string | undefined;
  readonly authority?: string | undefined;
}

/** The directory that holds one authority per cluster. */
export function authoritiesDir(): string {
  return join(configDir(process.env), 'certs');
}

/** Returns the directory of the chosen authority. Never guesses among several. @throws KvError */
export function findAuthority({ cluster, authority }: AuthorityChoice): string {
  if (authority !== undefined) return resolve(authority);
  const all = pathsIn(authoritiesDir()).filter((dir) => existsSync(join(dir, 'ca.crt')));
  const [first, second] = all.filter((dir) => cluster === undefined || basename(dir) === cluster);
  if (second !== undefined)
    throw badUsage('there are several authorities: choose one with --cluster', {
      hints: all.map((dir) => `--cluster ${shellQuote(basename(dir))}`),
    });
  if (first !== undefined) return first;
  const local = devDir(undefined, process.env);
  if ((cluster ?? DEV_CLUSTER) === DEV_CLUSTER && isSecure(local)) return devPaths(local).certsDir;
  const whose = cluster === undefined ? '' : ` for the cluster ${cluster}`;
  throw badUsage(
    `there is no authority${whose} in ${authoritiesDir()}: create one, or pass --authority DIR`,
    { hints: ['kv help cert init'] },
  );
}

/** Reads the chosen authority. @throws KvError */
export function openAuthority(choice: AuthorityChoice): Authority {
  const { cluster } = choice;
  const authority = new Authority(
    findAuthority(choice),
    cluster && checkedName('cluster', cluster),
  );
  // Without --authority, the name only selects a directory.
  if (choice.authority === undefined || (cluster ?? authority.cluster) === authority.cluster)
    return authority;
  throw badUsage(
    `the authority in ${authority.dir} serves cluster ${authority.cluster}, not ${cluster ?? ''}: use one directory for each cluster`,
  );
}
