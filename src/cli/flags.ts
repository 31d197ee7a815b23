import { Flags } from '@oclif/core';
import { CONSISTENCY_LEVELS, knownLevel } from '../core/consistency-level.js';
import { badUsage } from '../core/errors.js';
import { KEY_ENCODINGS } from '../host/key-encoding.js';
import { parsePath } from '../host/paths.js';
import { parseDuration } from '../stdx/duration.js';

export const OUTPUT_FORMATS = ['table', 'wide', 'json', 'ndjson'] as const;
export type OutputFormat = (typeof OUTPUT_FORMATS)[number];

const COLOUR_CHOICES = ['auto', 'always', 'never'] as const;

/** Output flags shared by all commands. */
export const OUTPUT_FLAGS = {
  output: Flags.option({
    char: 'o',
    helpGroup: 'OUTPUT',
    summary: 'output format; ndjson prints one line per document or key',
    default: 'table',
    options: OUTPUT_FORMATS,
  })(),
  json: Flags.boolean({ helpGroup: 'OUTPUT', summary: 'same as -o json' }),
  'no-header': Flags.boolean({ helpGroup: 'OUTPUT', summary: 'omit table headers' }),
  color: Flags.option({
    helpGroup: 'OUTPUT',
    summary: 'when to use colour; auto: on a terminal, unless NO_COLOR is set',
    default: 'auto',
    options: COLOUR_CHOICES,
  })(),
  'no-color': Flags.boolean({ helpGroup: 'OUTPUT', summary: 'same as --color never' }),
  quiet: Flags.boolean({ char: 'q', helpGroup: 'OUTPUT', summary: 'suppress notes and warnings' }),
  verbose: Flags.boolean({
    char: 'v',
    helpGroup: 'OUTPUT',
    summary: 'print more detail to stderr',
  }),
};

/** A file or directory path. Expands `~` to the home directory. */
export const pathFlag = Flags.custom({
  helpValue: 'FILE',
  parse: async (text, _context, { name }) => {
    const path = parsePath(text);
    if (typeof path === 'string') return path;
    throw badUsage(`--${name}: ${JSON.stringify(text)}: ${path.wanted}`);
  },
});

/** A human-readable duration, parsed to ms. */
export const durationFlag = Flags.custom<number>({
  helpValue: 'TIME',
  parse: async (text, _context, { name, env }) => {
    const ms = parseDuration(text);
    if (ms !== undefined && ms > 0) return ms;
    const variable = env === undefined ? '' : ` (or ${env})`;
    throw badUsage(
      `--${name}${variable}: ${JSON.stringify(text)} is not a positive duration: use 500ms, 2s or 1h30m`,
    );
  },
});

/** Cluster endpoints and timeouts. */
export const CONNECTION_FLAGS = {
  endpoint: Flags.string({
    char: 'e',
    helpGroup: 'CONNECTION',
    helpValue: 'HOST:PORT,..',
    summary:
      'nodes to try, in order [default: 127.0.0.1:7400, or a `kv dev` cluster that runs alone]',
    env: 'KV_ENDPOINTS',
  }),
  'dial-timeout': durationFlag({
    helpGroup: 'CONNECTION',
    summary: 'connection timeout [default: 2s]',
    env: 'KV_DIAL_TIMEOUT',
  }),
  timeout: durationFlag({
    helpGroup: 'CONNECTION',
    summary: 'request timeout, including retries [default: 5s]',
    env: 'KV_TIMEOUT',
  }),
};

/** The encoding of keys on the command line. */
export const KEY_FLAGS = {
  'key-encoding': Flags.option({
    summary: 'encoding of keys in arguments and output',
    default: 'utf8',
    options: KEY_ENCODINGS,
  })(),
};

/** Where a command that reads or writes keys runs. Other commands' `--rack` selects nodes. */
export const RACK_FLAG = {
  rack: Flags.string({
    helpGroup: 'CONNECTION',
    helpValue: 'NAME',
    summary: "this machine's rack or zone; reads prefer a replica there",
    env: 'KV_RACK',
  }),
};

/** Consistency level, preferred rack and tracing. */
export const LEVEL_FLAGS = {
  ...RACK_FLAG,
  consistency: Flags.custom({
    char: 'c',
    helpValue: 'LEVEL',
    summary: `consistency level: ${CONSISTENCY_LEVELS.slice(0, 5).join(', ')}, any (writes only), local-one, local-quorum, each-quorum, serial, local-serial [default: the namespace's level, normally quorum]`,
    env: 'KV_CONSISTENCY',
    parse: async (text) => knownLevel(text),
  })(),
  trace: Flags.boolean({ summary: 'print a per-replica trace to stderr' }),
};
