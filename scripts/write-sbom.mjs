import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { listFiles } from './build-stamp.mjs';

/**
 * Writes the bill of materials of a release, in the CycloneDX format: `write-sbom.mjs [FILE]`.
 *
 * npm lists the locked packages. This script keeps those that a user runs: the dependencies, and the
 * development dependencies that the build has bundled. It adds the Lua engine, which is a copied file.
 */
const target = process.argv[2] ?? 'sbom.cdx.json';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));

const sbom = listPackages();
const shipped = new Set([
  sbom.metadata.component['bom-ref'],
  ...installedPackages(),
  ...bundledPackages(),
]);
const lua = luaEngine();
sbom.components = sbom.components
  .filter((component) => shipped.has(component['bom-ref']))
  // Scanners skip what npm marks as optional or as a development dependency.
  .map(({ properties: _, ...component }) => ({ ...component, scope: 'required' }))
  .concat(lua);
sbom.dependencies = sbom.dependencies
  .filter(({ ref }) => shipped.has(ref))
  .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((one) => shipped.has(one)) }));
const own = sbom.metadata.component;
// npm takes this name from the folder of the clone.
own.name = 'kv';
sbom.dependencies.find(({ ref }) => ref === own['bom-ref']).dependsOn.push(lua['bom-ref']);
writeFileSync(target, `${JSON.stringify(sbom, undefined, 2)}\n`);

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
function bundledPackages() {
  return listFiles('dist')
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
    scope: 'required',
    description: 'Lua 5.1 as changed for Redis, compiled to WebAssembly',
    purl: `pkg:npm/${name}@${version}`,
    hashes: [{ alg: 'SHA-256', content }],
    licenses: [{ license: { id: 'MIT' } }],
  };
}
