import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';

/** What we use of a package beyond its documented API. Review each use before changing a version. */
const INTERNALS = [
  {
    // src/rpc/grpc-internals/README.md says what to check before an update.
    name: '@grpc/grpc-js',
    version: '1.14.7',
    uses: {
      'rpc/grpc-internals/dial-credentials.ts': 'tcpConnect',
      'rpc/grpc-internals/http2-objects.ts': 'http2Servers',
      'rpc/grpc-internals/idle-pings.ts': 'keepaliveTimeMs',
      'rpc/connection-error.ts': 'Channel closed before',
      'rpc/wire/frame-slabs.ts': 'serializeMessage',
      'server/grpc/access-gate.ts': '.register',
    },
  },
  { name: '@oclif/core', version: '5.1.20', uses: { 'cli/base-command.ts': '_run' } },
  {
    name: 'prom-client',
    version: '15.1.3',
    uses: { 'server/metrics/bucket-counts.ts': 'getForPromString' },
  },
];

/** These use a stream's `_handle`. `test/e2e/node/blocked-output.long.test.ts` shows that it works. */
const OF_NODE_JS = ['host/bounded-output.ts'];

/** A member that starts with an underscore, a field that the types hide, or a path into a build. */
const PRIVATE_USE = /(?:\.|override )_[a-z]|Reflect\.get\(\w+, '|from '[^.'][^']*\/(?:build|lib)\//;

const ROOT = new URL('../../', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, ROOT), 'utf8');

/** Returns the text of each source file below a folder, by its path there. */
function sourcesIn(folder: string): Map<string, string> {
  const paths = readdirSync(new URL(folder, ROOT), { recursive: true, encoding: 'utf8' })
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => /(?<!\.d)\.(?:m?js|tsx?)$/.test(path) && !path.includes('node_modules'));
  return new Map(paths.map((path) => [path, read(folder + path)]));
}

describe('the internals of other packages', () => {
  const { dependencies } = JSON.parse(read('package.json')) as Record<string, object>;

  it.each(INTERNALS)('of $name are pinned to the release that has them', (internal) => {
    const { name, version, uses } = internal;
    expect(dependencies).toHaveProperty([name], version);
    const theirs = [...sourcesIn(`node_modules/${name}/`).values()].join('');
    for (const [file, text] of Object.entries<string>(uses)) {
      expect(read(`src/${file}`).includes(text), `${file} uses ${text}`).toBe(true);
      expect(theirs.includes(text), `${name} has ${text}`).toBe(true);
    }
  });

  it('are used only in the listed files', () => {
    const listed = [...INTERNALS.flatMap(({ uses }) => Object.keys(uses)), ...OF_NODE_JS];
    // The Lua engine is a copy, pinned by its checksum.
    listed.push('redis/io/lua-vm.ts');
    const using = [...sourcesIn('src/')].filter(([, text]) => PRIVATE_USE.test(text));
    expect(using.map(([path]) => path).filter((path) => !listed.includes(path))).toEqual([]);
  });
});
