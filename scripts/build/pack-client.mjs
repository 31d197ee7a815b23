import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, posix, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * Packs the library of the current build as `kv-client-VERSION.tgz`: `pack-client.mjs [FOLDER]`.
 *
 * The package is the library's CommonJS bundle, with the same entry points as kv. Its ES modules only
 * export that bundle's values again, so a program has one copy of each class.
 */
const destination = resolve(process.argv[2] ?? '.');

process.chdir(fileURLToPath(new URL('../..', import.meta.url)));

const BUILT = 'dist/commonjs';
const kv = JSON.parse(readFileSync('package.json', 'utf8'));
const work = mkdtempSync(join(tmpdir(), 'kv-client-'));
const declarations = new Set();

try {
  write('dist/library.cjs', read(`${BUILT}/library.cjs`));
  write('LICENSE', read('LICENSE'));
  write('THIRD_PARTY_NOTICES.md', notices());
  write('README.md', read('scripts/build/client-readme.md').replaceAll('VERSION', kv.version));
  write('package.json', `${JSON.stringify(manifest(writeEntries()), undefined, 2)}\n`);
  run(process.execPath, 'scripts/build/write-sbom.mjs', join(work, 'sbom.cdx.json'), 'kv-client');
  mkdirSync(destination, { recursive: true });
  run('npm', 'pack', work, '--loglevel=warn', '--pack-destination', destination);
} finally {
  rmSync(work, { recursive: true, force: true });
}

/** Writes each entry point in both forms, and returns their paths, such as `core/errors`, by name. */
function writeEntries() {
  const entries = Object.entries(kv.exports)
    .filter(([, files]) => typeof files === 'object')
    .map(([name, files]) => [name, files.default.slice('./dist/'.length, -'.js'.length)]);
  for (const [, entry] of entries) {
    const file = `./${posix.basename(entry)}.js`;
    const names = Object.keys(createRequire(import.meta.url)(resolve(BUILT, `${entry}.js`)));
    write(`dist/${entry}.js`, read(`${BUILT}/${entry}.js`));
    // Some loaders give all exports as the default, and others look for a `default` among them.
    write(
      `dist/${entry}.mjs`,
      `import * as all from '${file}';\nexport const { ${names.join(', ')} } = all.default ?? all;\n`,
    );
    write(`dist/${entry}.d.mts`, `export * from '${file}';\n`);
    copyDeclarations(`${entry}.d.ts`);
  }
  return entries;
}

/** Copies a file of declarations, and all that it imports. */
function copyDeclarations(path) {
  if (declarations.has(path)) return;
  declarations.add(path);
  // The bundle contains gRPC, whose types no signature needs.
  const text = read(`${BUILT}/${path}`).replace(/^import '.*load-grpc\.js';\n/m, '');
  write(`dist/${path}`, text.replaceAll("from 'kv'", "from 'kv-client'"));
  const code = text.replace(/\/\*[^]*?\*\//g, '');
  for (const [, imported] of code.matchAll(/(?:from |import[ (])['"](.+?)['"]/g)) {
    if (!imported.startsWith('.'))
      throw new Error(`${path} needs the types of ${imported}, which kv-client does not install`);
    copyDeclarations(posix.join(posix.dirname(path), imported.replace(/\.js$/, '.d.ts')));
  }
}

function manifest(entries) {
  const filesOf = (entry) => ({
    import: { types: `./dist/${entry}.d.mts`, default: `./dist/${entry}.mjs` },
    types: `./dist/${entry}.d.ts`,
    default: `./dist/${entry}.js`,
  });
  const exports = Object.fromEntries(entries.map(([name, entry]) => [name, filesOf(entry)]));
  const { '.': main, ...others } = exports;
  const oldTypes = Object.entries(others).map(([name, { types }]) => [name.slice(2), [types]]);
  return {
    name: 'kv-client',
    version: kv.version,
    private: true,
    description: 'The client library of kv, a leaderless, replicated key-value store.',
    license: kv.license,
    type: 'commonjs',
    main: main.default,
    types: main.types,
    typesVersions: { '*': Object.fromEntries(oldTypes) },
    exports: { ...exports, './package.json': './package.json' },
    // kv's dependencies need more. The bundle needs `process.getBuiltinModule` once it is bundled again.
    engines: { node: '^20.19.0 || >=22.3.0' },
  };
}

/** The licence of each bundled package. kv's own notices supply those that a package lacks. */
function notices() {
  const sections = read('THIRD_PARTY_NOTICES.md').split(/^#+ /m);
  const licences = read(`${BUILT}/library.cjs.LICENSES.txt`).split(/^=== /m).slice(1);
  const texts = licences.map((licence) => {
    const [heading] = licence.split('\n');
    const name = heading.split(' ')[0];
    const own = sections.find((section) => section.startsWith(`${name}\n`));
    return `## ${own?.replace(name, heading) ?? licence}`;
  });
  return ['# Third-party notices\n\n`dist/library.cjs` contains these packages.\n', ...texts].join(
    '\n',
  );
}

function read(path) {
  return readFileSync(path, 'utf8');
}

function write(path, text) {
  mkdirSync(dirname(join(work, path)), { recursive: true });
  writeFileSync(join(work, path), text);
}

function run(program, ...args) {
  const shell = process.platform === 'win32' && program === 'npm';
  execFileSync(program, args, { stdio: 'inherit', shell });
}
