import { defineConfig, globalIgnores } from 'eslint/config';
import tseslint from 'typescript-eslint';

/**
 * Layers that take time, randomness, disk and network as arguments. This lets a whole cluster run
 * in one process under a virtual clock and replay from a seed. .dependency-cruiser.cjs checks their
 * imports; this file checks their use of globals.
 */
const deterministic = {
  files: [
    'src/{stdx,core,wording,env,measures,pacing}/**',
    'src/{store,node,restore,sim,client,router,redis}/**',
  ],
  ignores: ['src/{store,node,restore,router,redis}/**/io/**', 'src/client/grpc/**'],
};

const collected = 'Garbage collection is nondeterministic: release resources explicitly.';
const local = 'It depends on the locale and the engine: compare with < and >, format by hand.';
const ownEvents = 'Its event timing is nondeterministic: use the injected clock and transport.';

const outsideWorld = [
  ['Date', 'Read the time from the injected clock.'],
  ['performance', 'Read the time from the injected clock.'],
  ['setTimeout', 'Set timers on the injected clock.'],
  ['setInterval', 'Set timers on the injected clock.'],
  ['setImmediate', 'Set timers on the injected clock.'],
  ['clearTimeout', 'Cancel timers on the injected clock.'],
  ['clearInterval', 'Cancel timers on the injected clock.'],
  ['clearImmediate', 'Cancel timers on the injected clock.'],
  ['process', 'Pass settings as arguments; use process in node/io or cli.'],
  ['Buffer', 'Use Uint8Array.'],
  ['crypto', 'Use the injected random source.'],
  ['fetch', 'Use the injected transport.'],
  ['console', 'Use the injected log.'],
  ['require', 'Use import.'],
  ['global', 'It bypasses the injected environment.'],
  ['globalThis', 'It bypasses the injected environment.'],
  ['navigator', 'Read machine properties in node/io or cli.'],
  ['WeakRef', collected],
  ['FinalizationRegistry', collected],
  ['Intl', local],
  ['MessageChannel', ownEvents],
  ['BroadcastChannel', ownEvents],
  ['PerformanceObserver', ownEvents],
  ['WebSocket', ownEvents],
  ['EventSource', ownEvents],
  ['eval', 'Evaluated code bypasses these checks.'],
  ['Function', 'Evaluated code bypasses these checks.'],
].map(([name, message]) => ({ name, message }));

const inexact = 'Its last bit may differ between engines: use integers, a table or multiplication.';

const unrepeatable = [
  { object: 'Math', property: 'random', message: 'Use the injected random source.' },
  { object: 'Temporal', property: 'Now', message: 'Read the time from the injected clock.' },
  { object: 'AbortSignal', property: 'timeout', message: 'Set deadlines on the injected clock.' },
  { object: 'Atomics', property: 'wait', message: 'It blocks the event loop on real time.' },
  { object: 'Atomics', property: 'waitAsync', message: 'It waits for real time.' },
  ...[
    ...['localeCompare', 'toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'],
    ...['toLocaleLowerCase', 'toLocaleUpperCase'],
  ].map((property) => ({ property, message: local })),
  ...[
    ...['exp', 'expm1', 'log', 'log10', 'log1p', 'log2', 'pow', 'cbrt', 'hypot'],
    ...['sin', 'cos', 'tan', 'asin', 'acos', 'atan', 'atan2', 'sinh', 'cosh', 'tanh'],
    ...['asinh', 'acosh', 'atanh'],
  ].map((property) => ({ object: 'Math', property, message: inexact })),
];

const house = [
  ['TSEnumDeclaration', 'Use a union of literals, or an object `as const`.'],
  ['TSModuleDeclaration', 'Use a module.'],
  ['TSParameterProperty', 'Declare the field, then assign it.'],
  ['ExportAllDeclaration', 'Import from the file that defines it.'],
  ['ExportNamedDeclaration[source]', 'Import from the file that defines it.'],
  // `a[i]!` only asserts that i is in bounds. Anywhere else, `!` hides an unhandled case.
  [
    'TSNonNullExpression:not([expression.type="MemberExpression"][expression.computed=true])',
    'Narrow it, or assert() it.',
  ],
  // A constructor cannot be #private.
  [
    ':matches(PropertyDefinition, MethodDefinition[kind!="constructor"])[accessibility="private"]',
    'Use #private.',
  ],
].map(([selector, message]) => ({ selector, message }));

const power = {
  selector: `BinaryExpression[operator="**"]${[
    ':not([left.type="Literal"][right.type="Literal"])',
    ':not([left.value=2])',
    ':not([left.value=1024])',
  ].join('')}`,
  message: inexact,
};

/** Unlike object keys, a Map, a Set and an array keep insertion order. */
const unordered = {
  selector: 'ForInStatement',
  message:
    'for-in visits inherited keys and puts integer keys first: iterate over a Map, a Set or an array.',
};

const whereabouts = {
  selector: 'MetaProperty[meta.name="import"]',
  message: 'File locations differ between machines.',
};

/** The folders that may import gRPC, as in .dependency-cruiser.cjs, less the one that is fenced. */
const usingGrpc = {
  files: ['src/rpc/**', 'src/{node/io,router/io,server,client}/grpc/**'],
  ignores: ['src/rpc/grpc-internals/**'],
};

/** The ways to reach a member that its type hides, whatever its name. */
const aroundTypes = [
  'CallExpression[callee.object.name="Reflect"][callee.property.name=/^(get|set)$/][arguments.0.name!="globalThis"]',
  'CallExpression[callee.property.name=/^(definePropert|getOwnPropertyDescriptor)/]',
  // TypeScript lets `a['b']` read a private member.
  'MemberExpression[computed=true][property.value=/^[a-zA-Z_]\\w*$/][object.property.name!="env"]',
  ':matches(MemberExpression[computed=false] > .property, MethodDefinition > .key, ObjectPattern > Property > .key)[name=/^_./]',
  'TSAsExpression > TSAsExpression.expression',
  // A cast to a type that declares the member is seen only by its name.
  'TSPropertySignature > .key[name=/^(underlyingCalls|http2Stream|http2Servers|keepaliveTimeMs|internalChannel|subchannelPool|secureConnector)$/]',
  'ImportDeclaration[source.value=/^@grpc.grpc-js./]',
].map((selector) => ({
  selector,
  message: "Only src/rpc/grpc-internals/ may use gRPC's private parts: see its README.",
}));

const SEARCHES =
  /^(includes|startsWith|endsWith|(last)?[iI]ndexOf|match(All)?|search|split|replace(All)?)$/;
const SENTENCE =
  /\b(message|brief|reason|note|warning|detail|why|problem|refusal)\b(?!\??\.\w+$)|errorMessage\(/;

/** Whether a pattern has words of its own. One that only holds a name or punctuation has none. */
function hasWords({ type, name, quasis, regex, value }, program) {
  if (type === 'Identifier') {
    const constants = program.body.flatMap((one) => (one.declaration ?? one).declarations ?? []);
    const own = constants.find(({ id }) => id.name === name)?.init;
    return own ? hasWords(own, program) : /^[A-Z_]{2,}$/.test(name);
  }
  const text = quasis?.map((one) => one.value.cooked).join(' ') ?? regex?.pattern ?? value;
  return typeof text === 'string' && /[a-z]{2}/.test(text.replaceAll(/\\.|\[.*?\]/g, ''));
}

/** Reports a search for words in a message, and a comparison of a message with a sentence. */
const noMessageSearch = {
  create(context) {
    const check = (node, text, pattern) => {
      if (!text || !pattern || !hasWords(pattern, context.sourceCode.ast)) return;
      if (!SENTENCE.test(context.sourceCode.getText(text))) return;
      const message = 'Rewording would change behaviour: add a reason to core/error-reasons.ts.';
      context.report({ node, message });
    };
    return {
      'CallExpression[callee.type="MemberExpression"]'(node) {
        const { object, property } = node.callee;
        if (/^(test|exec)$/.test(property.name)) check(node, node.arguments[0], object);
        else if (SEARCHES.test(property.name)) check(node, object, node.arguments[0]);
      },
      'BinaryExpression[operator=/^[!=]==$/][right.value=/ /]'(node) {
        if ((node.left.property ?? node.left).name === 'message')
          check(node, node.left, node.right);
      },
    };
  },
};

/** Reports `const [a, b] = [x, y]`. A literal with a spread is a list, whose items may be taken. */
const noPackedDeclaration = {
  create: (context) => ({
    'VariableDeclarator[id.type="ArrayPattern"]'(node) {
      let value = node.init;
      while (/^TS(As|Satisfies)Expression$/.test(value?.type)) value = value.expression;
      if (value?.type !== 'ArrayExpression') return;
      if (value.elements.some((one) => one?.type === 'SpreadElement')) return;
      context.report({ node, message: 'Write one declaration for each variable.' });
    },
  }),
};

const kv = {
  rules: { 'no-message-search': noMessageSearch, 'no-packed-declaration': noPackedDeclaration },
};

/** These read the messages of oclif, TOML, LevelDB and the system. */
const readOthersMessages = [
  'src/cli/{kv-help,errors/usage-error,data/file-errors}.ts',
  'src/host/{config-file,descriptors,full-disk,secret-file}.ts',
  'src/store/io/level/level-errors.ts',
  // The wording of what these have stored is a format.
  'src/node/identity/start-log.ts',
  'src/store/loss/run-note.ts',
];

const everywhere = {
  eqeqeq: 'error',
  'no-constant-condition': ['error', { checkLoops: 'allExceptWhileTrue' }],
  'no-fallthrough': 'error',
  'no-self-compare': 'error',
  'no-unreachable': 'error',
  'no-unsafe-finally': 'error',
  'no-var': 'error',
  // oxlint has no setting that forbids inline suppressions.
  'no-warning-comments': ['error', { terms: ['oxlint-disable'], location: 'anywhere' }],
  'object-shorthand': 'error',
  'prefer-const': 'error',
  'max-lines': ['error', { max: 600, skipBlankLines: true, skipComments: true }],
  'max-lines-per-function': ['error', { max: 70, skipBlankLines: true, skipComments: true }],
  'no-restricted-syntax': ['error', ...house],
};

/** .oxlintrc.json has the rules that need types. */
const typescript = {
  'max-params': 'off',
  '@typescript-eslint/max-params': ['error', { max: 3 }],
  '@typescript-eslint/consistent-type-imports': 'error',
  '@typescript-eslint/no-explicit-any': 'error',
  // It refuses `Promise.withResolvers<void>()`.
  '@typescript-eslint/no-invalid-void-type': 'off',
  '@typescript-eslint/no-non-null-assertion': 'off',
  '@typescript-eslint/no-shadow': ['error', { ignoreTypeValueShadow: true }],
  '@typescript-eslint/no-unused-vars': [
    'error',
    {
      argsIgnorePattern: '^_',
      caughtErrors: 'all',
      ignoreRestSiblings: true,
      ignoreUsingDeclarations: true,
    },
  ],
};

const noDefaultExport = {
  restrictDefaultExports: {
    direct: true,
    named: true,
    defaultFrom: true,
    namedFrom: true,
    namespaceFrom: true,
  },
};

export default defineConfig(
  globalIgnores(['dist/', 'coverage/', '.cache/', 'src/generated/']),
  { linterOptions: { noInlineConfig: true, reportUnusedDisableDirectives: 'error' } },
  { files: ['**/*.{js,mjs,cjs,ts,tsx}'], rules: everywhere },
  {
    files: ['**/*.{ts,tsx}'],
    extends: [tseslint.configs.strict],
    rules: typescript,
  },
  {
    files: ['src/**'],
    ignores: ['src/commands/**'],
    rules: { 'no-restricted-exports': ['error', noDefaultExport] },
  },
  { files: ['src/**'], plugins: { kv }, rules: { 'kv/no-packed-declaration': 'error' } },
  {
    files: ['src/**'],
    ignores: readOthersMessages,
    rules: { 'kv/no-message-search': 'error' },
  },
  {
    ...deterministic,
    rules: {
      'no-restricted-globals': ['error', ...outsideWorld],
      'no-restricted-properties': ['error', ...unrepeatable],
      'no-restricted-syntax': ['error', ...house, power, unordered, whereabouts],
    },
  },
  { ...usingGrpc, rules: { 'no-restricted-syntax': ['error', ...house, ...aroundTypes] } },
  {
    // These published types leave names free for the subclasses and transports of programs.
    files: [
      'src/core/errors.ts',
      'src/client/transport.ts',
      'src/client/grpc/grpc-client-transport.ts',
    ],
    rules: {
      '@typescript-eslint/no-empty-object-type': 'off',
      '@typescript-eslint/no-explicit-any': 'off',
      '@typescript-eslint/no-unsafe-declaration-merging': 'off',
    },
  },
  {
    // These list what the library and the store offer. Code inside them imports from the defining file.
    files: ['src/client/package-entry.ts', 'src/store/api/*.ts', 'src/store/io/api.ts'],
    rules: { 'no-restricted-syntax': 'off' },
  },
  {
    // A describe block is one long function.
    files: ['test/**'],
    rules: { 'max-lines-per-function': 'off' },
  },
);
