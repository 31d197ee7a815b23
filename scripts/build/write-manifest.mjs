import { copyFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Plugin, settings } from '@oclif/core';

/**
 * Writes oclif.manifest.json, which lists every command and its flags, into the folder that
 * contains dist/.
 *
 * The manifest lets one command start without loading the others. It uses oclif's format, with
 * commands sorted for reproducible output. A command that fails to load fails the build.
 */
process.env.NODE_ENV = 'production';
settings.enableAutoTranspile = false;

const root = resolve(process.argv[2] ?? '.');
// oclif reads the location of the commands from package.json.
if (root !== process.cwd()) copyFileSync('package.json', join(root, 'package.json'));
const plugin = new Plugin({
  errorOnManifestCreate: true,
  ignoreManifest: true,
  isRoot: true,
  respectNoCacheDefault: true,
  root,
  type: 'core',
});
await plugin.load();

const byId = ([left], [right]) => (left < right ? -1 : 1);
const commands = Object.fromEntries(Object.entries(plugin.manifest.commands).sort(byId));
const manifest = { commands, version: plugin.manifest.version };
writeFileSync(join(root, 'oclif.manifest.json'), `${JSON.stringify(manifest, null, 2)}\n`);
