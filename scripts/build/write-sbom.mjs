import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { listFiles } from './build-stamp.mjs';

/**
 * Writes the bill of materials of a release, in the CycloneDX format: `write-sbom.mjs [FILE [kv-client]]`.
 *
 * npm lists the locked packages. This script keeps those that a user runs: the dependencies, and the
 * development dependencies that the build has bundled. It adds what npm cannot see: the Lua engine,
 * which is a copied file, and the libraries that classic-level compiles in.
 */
const [target = 'sbom.cdx.json', product = 'kv'] = process.argv.slice(2);
/** The client's package is one bundle, and installs nothing else. */
const isClient = product === 'kv-client';

process.chdir(fileURLToPath(new URL('../..', import.meta.url)));

const sbom = listPackages();
const own = sbom.metadata.component;
const ownNeeds = sbom.dependencies.find(({ ref }) => ref === own['bom-ref']);
// npm takes the name from the folder of the clone.
own.name = product;
own.purl = `pkg:npm/${product}@${own.version}`;
own['bom-ref'] = ownNeeds.ref = `${product}@${own.version}`;
if (isClient) delete own.description;
const shipped = new Set([
  own['bom-ref'],
  ...(isClient ? [] : installedPackages()),
  ...bundledPackages(isClient ? 'dist/commonjs' : 'dist'),
]);
// npm 10 lists a package once for each folder that holds it, but a reference must be unique.
const components = new Map();
const needs = new Map();
for (const { properties: _, ...component } of sbom.components)
  if (shipped.has(component['bom-ref'])) components.set(component['bom-ref'], component);
for (const { ref, dependsOn } of sbom.dependencies)
  if (shipped.has(ref))
    needs.set(
      ref,
      new Set([...(needs.get(ref) ?? []), ...dependsOn.filter((one) => shipped.has(one))]),
    );
if (!isClient) {
  const level = sbom.components.find(({ name }) => name === 'classic-level');
  addPart(own, luaEngine());
  for (const library of levelLibraries()) addPart(level, library);
}
// Scanners skip what npm marks as optional or as a development dependency.
sbom.components = [...components.values()].map((one) => ({ ...one, scope: 'required' }));
sbom.dependencies = [...needs].map(([ref, refs]) => ({ ref, dependsOn: [...refs] }));
writeFileSync(target, `${JSON.stringify(sbom, undefined, 2)}\n`);

function addPart(whole, part) {
  components.set(part['bom-ref'], part);
  needs.get(whole['bom-ref']).add(part['bom-ref']);
  needs.set(part['bom-ref'], new Set());
}

/** The copy of Snappy has no version, because its sources do not state one. */
function levelLibraries() {
  const folders = readdirSync('node_modules/classic-level/deps/leveldb');
  const version = folders.find((name) => name.startsWith('leveldb-')).slice('leveldb-'.length);
  return [
    { name: 'leveldb', version, purl: `pkg:github/google/leveldb@v${version}` },
    { name: 'snappy', purl: 'pkg:github/google/snappy' },
  ].map((library) => ({
    'bom-ref': library.purl,
    type: 'library',
    group: 'google',
    description: 'Compiled into classic-level',
    licenses: [{ license: { id: 'BSD-3-Clause' } }],
    ...library,
  }));
}

function listPackages() {
  const flags = ['--package-lock-only', '--include=dev', '--sbom-format=cyclonedx'];
  const options = { maxBuffer: 64 * 1024 * 1024, shell: process.platform === 'win32' };
  return JSON.parse(execFileSync('npm', ['sbom', ...flags], options));
}

/** Returns `NAME@VERSION` of each package that npm installs beside kv, on any platform. */
function installedPackages() {
  const { packages } = JSON.parse(readFileSync('package-lock.json', 'utf8'));
  return Object.entries(packages)
    .filter(([, { dev }]) => dev !== true)
    .map(([path, { name, version }]) => `${name ?? path.split('node_modules/').at(-1)}@${version}`);
}

/** Returns `NAME@VERSION` of each package in the licence files of the bundles. */
function bundledPackages(folder) {
  return listFiles(folder)
    .filter((file) => file.endsWith('.LICENSES.txt'))
    .flatMap((file) => [...readFileSync(file, 'utf8').matchAll(/^=== (\S+) (\S+) \(/gm)])
    .map(([, name, version]) => `${name}@${version}`);
}

/** The notices hold the engine's version and checksum, and a test compares that with the file. */
function luaEngine() {
  const notices = readFileSync('THIRD_PARTY_NOTICES.md', 'utf8');
  const [, name, version, content] = /package `(lua-\S+)` ([\d.]+)\. Its SHA-256 is\s`(\w+)`/.exec(
    notices,
  );
  return {
    'bom-ref': `${name}@${version}`,
    type: 'library',
    name,
    version,
    description: 'Lua 5.1 as changed for Redis, compiled to WebAssembly',
    purl: `pkg:npm/${name}@${version}`,
    hashes: [{ alg: 'SHA-256', content }],
    licenses: [{ license: { id: 'MIT' } }],
  };
}
