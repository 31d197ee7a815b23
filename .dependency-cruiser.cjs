/**
 * Layer rules: which layers may import each other, and where each package may be used. See
 * docs/internals/architecture.md.
 *
 * Imports go one way: stdx < core < {wording, env} < measures < pacing < {store, server, client} <
 * restore < {node, router} < sim < {cli, commands}.
 */
const layers = {
  stdx: '^src/stdx/',
  core: '^src/core/',
  wording: '^src/wording/',
  env: '^src/env/',
  measures: '^src/measures/',
  pacing: '^src/pacing/',
  rpc: '^src/rpc/',
  host: '^src/host/',
  store: '^src/store/(?!io/)',
  storeIo: '^src/store/io/',
  server: '^src/server/',
  client: '^src/client/(?!grpc/)',
  clientGrpc: '^src/client/grpc/',
  node: '^src/node/(?!(io|backup/io|security/io)/)',
  nodeIo: '^src/node/(io|backup/io|security/io)/',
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

const pure = ['core', 'stdx'];
const base = ['pacing', 'measures', 'env', ...pure];
const serving = ['server', 'redis', 'redisIo', 'host', 'rpc', 'generated', ...base];
const programs = ['client', 'clientGrpc', 'tui', 'restoreIo', 'routerIo', 'nodeIo', 'sim'];

/** The other layers that each layer may import. */
const allowed = {
  stdx: [],
  core: pure,
  wording: pure,
  env: pure,
  measures: ['env', ...pure],
  pacing: ['measures', 'env', ...pure],
  rpc: ['generated', ...base],
  host: ['wording', ...base],
  store: base,
  storeIo: ['store', 'host', ...base],
  server: serving,
  client: ['clientGrpc', ...base],
  clientGrpc: ['client', 'host', 'rpc', 'generated', ...base],
  node: ['restore', 'store', 'wording', ...base],
  nodeIo: ['node', 'restore', 'restoreIo', 'store', 'storeIo', 'wording', ...serving],
  restore: ['store', ...base],
  restoreIo: ['restore', 'store', 'host', ...base],
  redis: base,
  redisIo: ['redis', 'host', ...base],
  router: ['client', ...base],
  routerIo: ['router', 'client', 'clientGrpc', ...serving],
  sim: ['node', 'restore', 'store', 'client', 'router', 'redis', ...base],
  generated: [],
  tui: ['client', 'clientGrpc', 'host', 'wording', ...base],
  cli: [...programs, 'server', 'storeIo', 'host', 'wording', ...base],
  commands: ['cli', ...programs, 'server', 'host', 'wording', ...pure],
};

const why = {
  stdx: 'stdx has no database concepts, so it can be read and tested alone.',
  core: 'core is pure, so a property test or an oracle can check every decision.',
  wording: 'wording turns the views of core into sentences that nodes and tools share.',
  env: 'env defines the interfaces to the outside world in terms of core.',
  measures: 'measures observes a process through env, and does not act on what it sees.',
  pacing: 'pacing serves the store and the node, so it depends on neither.',
  rpc: 'rpc serves both ends of a connection, so it depends on neither.',
  host: 'host holds what both a node and the CLI need from the machine, so it depends on neither.',
  store: 'the storage engine can be read and tested without the database around it.',
  storeIo: 'store/io gives the storage engine real files, and knows no more than the engine.',
  server: 'server holds what nodes and routers share, so it depends on neither.',
  node: 'node services do all I/O through env, so they also run in the simulator.',
  client: 'the client library uses the types in core and does not depend on node internals.',
  clientGrpc:
    'the gRPC client needs the transport interface, the wire format and the local cluster.',
  nodeIo:
    'node/io holds the real I/O adapters of a node and does not depend on the user interfaces.',
  restore:
    'restore merges the logs of a backup through injected files, so it runs in the simulator.',
  restoreIo: 'restore/io gives the merge real files, and does not depend on a node.',
  redis:
    'redis reaches the data through a CallerAccess, so it serves a node, a router and the simulator.',
  redisIo: 'redis/io holds sockets and Lua, and depends on neither a node nor a router.',
  router: 'a router is a client with a listener, and runs in the simulator.',
  routerIo: 'router/io takes its listeners from server, and does not depend on a node.',
  sim: 'sim drives nodes and clients in memory; it never opens a socket or a file.',
  generated: 'generated code imports only its runtime.',
  tui: 'the dashboard is an ordinary client.',
  cli: 'cli serves the commands; it uses the client, and starts nodes through node/io.',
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

/**
 * The folders and files of src/node/, lowest first. Each imports only earlier ones, so a new one
 * needs a place here. The io/ folders are above them all.
 */
const nodeOrder = [
  ...['services', 'joined-view', 'readiness', 'metadata', 'membership', 'identity'],
  ...['admission', 'routing', 'pages', 'serial', 'coordinator', 'replica'],
  ...['hints', 'repair', 'scan', 'feed', 'cleanup', 'reports', 'rebalance'],
  ...['backup', 'hot', 'latency', 'security'],
  ...['views', 'changes', 'alerts', 'admin', 'login'],
  ...['wiring', 'node', 'node-admin-calls'],
];

const inNode = (names) => `^src/node/(${names.join('|')})[/.]`;

const nodeRules = nodeOrder.map((name, index) => ({
  name: 'node-order',
  comment: 'The folders of a node form layers. Move the shared part down, or pass it in wiring/.',
  severity: 'error',
  from: { path: inNode([name]), pathNot: layers.nodeIo },
  to: { path: layers.node, pathNot: inNode(nodeOrder.slice(0, index + 1)) },
}));

const deterministic = [
  'stdx',
  'core',
  'wording',
  'env',
  'measures',
  'pacing',
  'store',
  'node',
  'restore',
  'client',
  'router',
  'redis',
  'sim',
].map((l) => layers[l]);

const grpcFolders = ['^src/(node/io|router/io|server|client)/grpc/', layers.rpc, layers.generated];

/** Forbids importing a package from outside the paths in `from`. */
const packageRule = (name, comment, [packages, from]) => ({
  name,
  comment,
  severity: 'error',
  from: { path: '^src/', pathNot: from },
  to: { path: `(^|/)node_modules/(${packages})(/|$)` },
});

const packageRules = [
  packageRule('leveldb-in-io-level', 'Only one folder uses LevelDB, so it can be replaced.', [
    'classic-level',
    ['^src/store/io/level/'],
  ]),
  packageRule('grpc-in-grpc', 'Only the server, the client and their shared framing use gRPC.', [
    '@grpc',
    grpcFolders,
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

const s3Thread = '^src/host/objects/s3-(worker|operations|requests)';

const otherRules = [
  {
    name: 'sdk-in-s3-thread',
    comment: 'Only the bundle of the S3 thread has the AWS SDK. Use s3-store.ts.',
    severity: 'error',
    from: { path: '^src/', pathNot: s3Thread },
    to: { path: s3Thread },
  },
  {
    name: 'store-through-api',
    comment: 'The rest of the store is private. Import from store/api/ or store/io/api.ts.',
    severity: 'error',
    from: { path: '^src/', pathNot: '^src/store/' },
    to: { path: '^src/store/', pathNot: '^src/store/(io/)?api[/.]' },
  },
  {
    name: 'store-tests-need-no-node',
    comment:
      "The store's own tests run without a node. Put this test in the folder of its feature.",
    severity: 'error',
    from: { path: '^test/(unit|property|conformance|support)/store/' },
    to: { path: '^src/(node|server)/', reachable: true },
  },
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
      pathNot: grpcFolders,
    },
    to: { path: layers.generated },
  },
  {
    name: 'sim-reaches-no-socket',
    comment: 'The simulator must be deterministic, so it may not load I/O code, even indirectly.',
    severity: 'error',
    from: { path: layers.sim },
    to: {
      path: [layers.clientGrpc, layers.rpc, '/io/', layers.server, layers.host, layers.generated],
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
    from: { path: '^src/', pathNot: s3Thread },
    to: {
      dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'],
      dependencyTypesNot: ['type-only'],
    },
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
  forbidden: [...layerRules, ...nodeRules, ...packageRules, ...otherRules],
  options: {
    doNotFollow: { path: 'node_modules' },
    // A package of its own, which only `npm run test:redis` installs.
    exclude: { path: '^test/redis/clients/' },
    skipAnalysisNotInRules: true,
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'require', 'node', 'default', 'types'],
      mainFields: ['main', 'types'],
    },
  },
};
