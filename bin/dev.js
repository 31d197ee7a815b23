#!/usr/bin/env node
// Runs the commands straight from src/, without a build: `bin/dev.js status`.
'use strict';

process.env.NODE_ENV = 'production';

const { launch, withFlagsLast } = require('./launch.js');

launch(async () => {
  const { Plugin, execute, settings } = await import('@oclif/core');

  const { register } = await import('tsx/esm/api');
  register();
  settings.enableAutoTranspile = false; // tsx transpiles instead
  settings.debug = true; // show stack traces

  const root = require('node:path').dirname(__dirname);
  const pjson = structuredClone(require('../package.json'));
  pjson.oclif.commands = './src/commands';
  for (const loaded of [pjson.oclif.helpClass, ...Object.values(pjson.oclif.hooks)])
    loaded.target = loaded.target.replace(/^\.\/dist\/(.*)\.js$/, './src/$1.ts');

  // Ignore the manifest, which describes the last build.
  const plugins = [
    new Plugin({ ignoreManifest: true, isRoot: true, pjson, root }),
    ...pjson.oclif.plugins.map((name) => new Plugin({ name, root, type: 'core' })),
  ];
  for (const plugin of plugins) await plugin.load();

  await execute({
    args: withFlagsLast(process.argv.slice(2)),
    loadOptions: { pjson, plugins, root },
  });
});
