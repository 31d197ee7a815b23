import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, posix, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * Packs the library of the current build as `kv-client-VERSION.tgz`: `pack-client.mjs [FOLDER]`.
 *
 * The package is the library's CommonJS bundle, with the same exports as kv. Its ES module only
 * exports that bundle's values again, so a program has one copy of each class.
 */
const destination = resolve(process.argv[2] ?? '.');

process.chdir(fileURLToPath(new URL('../..', import.meta.url)));

const BUILT = 'dist/commonjs';
const ENTRY = 'client/package-entry';
const kv = JSON.parse(readFileSync('package.json', 'utf8'));
const work = mkdtempSync(join(tmpdir(), 'kv-client-'));
const declarations = new Set();

try {
  write('dist/library.cjs', read(`${BUILT}/library.cjs`));
  write('LICENSE', read('LICENSE'));
  write('THIRD_PARTY_NOTICES.md', notices());
  write('README.md', read('scripts/build/client-readme.md').replaceAll('VERSION', kv.version));
  writeEntry();
  write('package.json', `${JSON.stringify(manifest(), undefined, 2)}\n`);
  run(process.execPath, 'scripts/build/write-sbom.mjs', join(work, 'sbom.cdx.json'), 'kv-client');
  mkdirSync(destination, { recursive: true });
  run('npm', 'pack', work, '--loglevel=warn', '--pack-destination', destination);
} finally {
  rmSync(work, { recursive: true, force: true });
}

/** Writes the entry point in both forms. */
function writeEntry() {
  const file = `./${posix.basename(ENTRY)}.js`;
  const names = Object.keys(createRequire(import.meta.url)(resolve(BUILT, `${ENTRY}.js`)));
  write(`dist/${ENTRY}.js`, read(`${BUILT}/${ENTRY}.js`));
  // Some loaders give all exports as the default, and others look for a `default` among them.
  write(
    `dist/${ENTRY}.mjs`,
    `import * as all from '${file}';\nexport const { ${names.join(', ')} } = all.default ?? all;\n`,
  );
  write(`dist/${ENTRY}.d.mts`, `export * from '${file}';\n`);
  copyDeclarations(`${ENTRY}.d.ts`);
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

function manifest() {
  const main = {
    import: { types: `./dist/${ENTRY}.d.mts`, default: `./dist/${ENTRY}.mjs` },
    types: `./dist/${ENTRY}.d.ts`,
    default: `./dist/${ENTRY}.js`,
  };
  return {
    name: 'kv-client',
    version: kv.version,
    private: true,
    description: 'The client library of kv, a leaderless, replicated key-value store.',
    license: kv.license,
    type: 'commonjs',
    main: main.default,
    types: main.types,
    exports: { '.': main, './package.json': './package.json' },
    engines: kv.engines,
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
