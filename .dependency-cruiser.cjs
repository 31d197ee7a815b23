/**
 * Layer rules: which layers may import each other, and where each package may be used. See
 * docs/internals/architecture.md.
 *
 * Imports go one way: stdx < core < env < procedures (the node services) < {io, sim, restore} <
 * {cli, commands}. The host, client and tui layers are independent of the node.
 */
const layers = {
  stdx: '^src/stdx/',
  core: '^src/core/',
  env: '^src/env/',
  rpc: '^src/rpc/',
  host: '^src/host/',
  procedures: '^src/node/(?!(io|backup/io|security/io)/)',
  client: '^src/client/(?!grpc/)',
  clientGrpc: '^src/client/grpc/',
  io: '^src/node/(io|backup/io|security/io)/',
  restore: '^src/restore/(?!io/)',
  restoreIo: '^src/restore/io/',
  redis: '^src/redis/(?!io/)',
  redisIo: '^src/redis/io/',
  router: '^src/router/(?!io/)',
  routerIo: '^src/router/io/',
  sim: '^src/sim/',
  generated: '^src/generated/',
  tui: '^src/tui/',
  cli: '^src/cli/',
  commands: '^src/commands/',
};

/** The other layers that each layer may import. */
const allowed = {
  stdx: [],
  core: ['stdx'],
  env: ['core', 'stdx'],
  rpc: ['generated', 'env', 'core', 'stdx'],
  host: ['env', 'core', 'stdx'],
  procedures: ['env', 'core', 'stdx'],
  client: ['clientGrpc', 'env', 'core', 'stdx'],
  clientGrpc: ['client', 'rpc', 'generated', 'env', 'core', 'stdx'],
  io: ['procedures', 'redis', 'redisIo', 'host', 'rpc', 'generated', 'env', 'core', 'stdx'],
  restore: ['procedures', 'env', 'core', 'stdx'],
  restoreIo: ['restore', 'io', 'procedures', 'host', 'env', 'core', 'stdx'],
  redis: ['env', 'core', 'stdx'],
  redisIo: ['redis', 'host', 'env', 'core', 'stdx'],
  router: ['client', 'env', 'core', 'stdx'],
  routerIo: [
    'router',
    'redis',
    'redisIo',
    'client',
    'clientGrpc',
    'io',
    'procedures',
    'host',
    'rpc',
    'generated',
    'env',
    'core',
    'stdx',
  ],
  sim: ['procedures', 'client', 'router', 'redis', 'env', 'core', 'stdx'],
  generated: [],
  tui: ['client', 'clientGrpc', 'host', 'env', 'core', 'stdx'],
  cli: [
    'client',
    'clientGrpc',
    'tui',
    'restoreIo',
    'routerIo',
    'io',
    'host',
    'sim',
    'env',
    'core',
    'stdx',
  ],
  commands: [
    'cli',
    'client',
    'clientGrpc',
    'tui',
    'restoreIo',
    'routerIo',
    'io',
    'host',
    'sim',
    'core',
    'stdx',
  ],
};

const why = {
  stdx: 'stdx has no database concepts, so it can be read and tested alone.',
  core: 'core is pure, so a property test or an oracle can check every decision.',
  env: 'env defines the interfaces to the outside world in terms of core.',
  rpc: 'rpc serves both ends of a connection, so it depends on neither.',
  host: 'host holds what both a node and the CLI need from the machine, so it depends on neither.',
  procedures: 'node services do all I/O through env, so they also run in the simulator.',
  client: 'the client library uses the types in core and does not depend on node internals.',
  clientGrpc: 'the gRPC client depends on the client transport interface and the wire format.',
  io: 'io holds the real I/O adapters of a node and does not depend on the user interfaces.',
  restore:
    'restore merges the logs of a backup through injected files, so it runs in the simulator.',
  restoreIo: 'restore/io gives the merge real files, and does not depend on the user interfaces.',
  redis:
    'redis reaches the data through a CallerAccess, so it serves a node, a router and the simulator.',
  redisIo: 'redis/io holds sockets and Lua, and depends on neither a node nor a router.',
  router: 'a router is a client with a listener, and runs in the simulator.',
  routerIo: 'router/io reuses the listeners of a node, and does not depend on the user interfaces.',
  sim: 'sim drives nodes and clients in memory; it never opens a socket or a file.',
  generated: 'generated code imports only its runtime.',
  tui: 'the dashboard is an ordinary client.',
  cli: 'cli serves the commands; it uses the client, and starts nodes through io.',
  commands:
    'a command parses flags and calls a service; it may import only cli and the layers cli uses.',
};

const layerRules = Object.entries(allowed).map(([layer, others]) => ({
  name: `layer-${layer}`,
  comment: why[layer],
  severity: 'error',
  from: { path: layers[layer] },
  to: { path: '^src/', pathNot: [layer, ...others].map((name) => layers[name]) },
}));

const deterministic = [
  'stdx',
  'core',
  'env',
  'procedures',
  'restore',
  'client',
  'router',
  'redis',
  'sim',
].map((l) => layers[l]);

/** Forbids importing a package from outside the paths in `from`. */
const packageRule = (name, comment, [packages, from]) => ({
  name,
  comment,
  severity: 'error',
  from: { path: '^src/', pathNot: from },
  to: { path: `(^|/)node_modules/(${packages})(/|$)` },
});

const packageRules = [
  packageRule(
    'leveldb-in-io-level',
    'Only one folder uses the storage engine, so it can be replaced.',
    ['classic-level', ['^src/store/io/level/']],
  ),
  packageRule('grpc-in-grpc', 'Only the server, the client and their shared framing use gRPC.', [
    '@grpc',
    ['^src/(node|router)/io/grpc/', layers.clientGrpc, layers.rpc, layers.generated],
  ]),
  packageRule('oclif-in-cli', 'A node does not depend on the program that starts it.', [
    '@oclif',
    ['^src/commands/', '^src/cli/'],
  ]),
  packageRule(
    'ink-in-tui',
    'Ink and React take 300 ms to load, so only the dashboard loads them.',
    ['ink|react|ink-testing-library|@types/react', ['^src/tui/']],
  ),
];

const otherRules = [
  {
    name: 'nothing-but-source',
    comment:
      'Do not import packages or Node.js builtins here. Pass in time, randomness, disk and network, ' +
      'so the code runs under the virtual clock and is reproducible from a seed.',
    severity: 'error',
    from: { path: deterministic },
    to: { pathNot: '^src/', couldNotResolve: false },
  },
  {
    name: 'generated-in-grpc',
    comment: 'Only the gRPC layers use the wire format; other code uses core/messages.',
    severity: 'error',
    from: {
      path: '^src/',
      pathNot: ['^src/(node|router)/io/grpc/', layers.clientGrpc, layers.rpc, layers.generated],
    },
    to: { path: layers.generated },
  },
  {
    name: 'sim-reaches-no-socket',
    comment: 'The simulator must be deterministic, so it may not load I/O code, even indirectly.',
    severity: 'error',
    from: { path: layers.sim },
    to: {
      path: [layers.clientGrpc, layers.rpc, layers.io, layers.host, layers.generated],
      reachable: true,
    },
  },
  {
    name: 'dashboard-on-demand',
    comment: 'Import the dashboard dynamically; a static import slows every command.',
    severity: 'error',
    from: { path: [layers.cli, layers.commands] },
    to: { path: layers.tui, dynamic: false, dependencyTypesNot: ['type-only'] },
  },
  {
    name: 'source-stands-alone',
    comment: 'Shipped code must not depend on tests, benchmarks or scripts.',
    severity: 'error',
    from: { path: '^src/' },
    to: { path: '^(test|bench|scripts|bin)/' },
  },
  {
    name: 'suites-stand-alone',
    comment: 'Put a helper that several suites or a benchmark need in test/support/.',
    severity: 'error',
    from: { path: '^(test/[^/]+|bench)/' },
    to: { path: '^test/', pathNot: ['^$1/', '^test/support/'] },
  },
  {
    name: 'no-dev-dependency',
    comment: 'Shipped code must run without the development dependencies.',
    severity: 'error',
    from: { path: '^src/' },
    to: {
      dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'],
      dependencyTypesNot: ['type-only'],
    },
  },
  {
    name: 'no-cycle',
    comment: 'Modules must not import each other; merge them or extract the shared part.',
    severity: 'error',
    from: {},
    to: { circular: true },
  },
  {
    name: 'resolvable',
    comment: 'Every import must resolve to a file or a declared package.',
    severity: 'error',
    from: {},
    to: { couldNotResolve: true },
  },
];

/** @type {import('dependency-cruiser').IConfiguration} */
module.exports = {
  forbidden: [...layerRules, ...packageRules, ...otherRules],
  options: {
    doNotFollow: { path: 'node_modules' },
    // A package of its own, which only `npm run test:redis` installs.
    exclude: { path: '^test/redis/clients/' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'require', 'node', 'default', 'types'],
      mainFields: ['main', 'types'],
    },
  },
};
