#!/usr/bin/env node
// This setup must run before any other module loads, so every import below is dynamic.
'use strict';

// npm only warns about `engines`, and an older Node.js would crash or run a node untuned.
if (parseInt(process.versions.node) < 26) {
  console.error(
    `Error: kv needs Node.js 26 or newer, but this is ${process.versions.node}; install a newer one`,
  );
  process.exit(78);
}

const { launch, withFlagsLast } = require('./launch.js');
const { runServer, serverArguments } = require('./servers.js');

// In development mode, React leaks a measurement per render and oclif looks for sources to compile.
process.env.NODE_ENV = 'production';

// Exit quietly on a closed pipe (`kv node list | head -1`), but report other errors, such as a full
// disk.
for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error) => {
    // Defer the exit: the command also sees the error and may set an exit code.
    if (error.code === 'EPIPE' || error.code === 'EOF')
      return void setImmediate(() => process.exit());
    if (stream === process.stdout) console.error(`Error: standard output: ${error.message}`);
    process.exit(74);
  });
}

const args = withFlagsLast(process.argv.slice(2));
const end = args.indexOf('--');
const flags = end === -1 ? args : args.slice(0, end);

settleColour(process.env);
launch(main);

async function main() {
  if (process.env.HOME === undefined) settleHome();

  const server = serverArguments(args);
  if (args.length === 1 && (args[0] === '--version' || args[0] === '-V')) {
    printVersion();
  } else if (server !== undefined) {
    await runServer(server);
  } else {
    const { findBundled, runBundled } = await import('./bundled-commands.mjs');
    const bundled = findBundled(args);
    await (bundled === undefined ? dispatch() : runBundled(bundled));
  }
}

/** Lets oclif find and run the command. */
async function dispatch() {
  await leaveInputAlone();
  const { enableCompileCache } = await import('node:module');
  enableCompileCache();
  const { run, settings } = await import('@oclif/core');
  settings.enableAutoTranspile = false;
  try {
    // User plugins are unsupported, and looking for them would read a home directory that may
    // belong to another user.
    await run(args, { root: require('node:path').dirname(__dirname), userPlugins: false });
  } catch (error) {
    const { reportEscaped } = await import('../dist/cli/errors/escaped-error.js');
    process.exit(reportEscaped(error, args));
  }
}

/**
 * Imports `node:process` with `stdin` hidden, so that standard input stays unopened.
 *
 * Some dependencies import `node:process`, which reads every property of `process` once. Reading
 * `stdin` opens it and makes a pipe non-blocking for every process that shares it, which breaks the
 * shell's `read`. A command that needs input still opens it through `process.stdin`.
 */
async function leaveInputAlone() {
  const stdin = Object.getOwnPropertyDescriptor(process, 'stdin');
  Object.defineProperty(process, 'stdin', { value: undefined, configurable: true });
  await import('node:process');
  Object.defineProperty(process, 'stdin', stdin);
}

/**
 * Applies one colour setting to all libraries. oclif follows NO_COLOR, but Ink follows only
 * FORCE_COLOR.
 */
function settleColour(env) {
  const always = flags.includes('--color=always') || valueOf('--color') === 'always';
  const never =
    flags.includes('--no-color') ||
    flags.includes('--color=never') ||
    valueOf('--color') === 'never' ||
    Boolean(env.NO_COLOR) ||
    !/^\s*(?:0|false|no|off)?\s*$/i.test(env.KV_NO_COLOR ?? '');
  if (always) {
    delete env.NO_COLOR;
    env.FORCE_COLOR ??= '1';
  } else if (never) {
    env.NO_COLOR = '1';
    env.FORCE_COLOR = '0';
  }
}

/** A container's user may have no home directory, and a dependency asks for it while it loads. */
function settleHome() {
  const { homedir } = require('node:os');
  try {
    homedir();
  } catch {
    // `homedir` now returns this, and the commands that need a home say so.
    process.env.HOME = '';
  }
}

function valueOf(flag) {
  const at = flags.indexOf(flag);
  return at === -1 ? undefined : flags[at + 1];
}

/** Prints oclif's version line without loading oclif, because scripts often check the version. */
function printVersion() {
  const { name, version } = require('../package.json');
  process.stdout.write(
    `${name}/${version} ${process.platform}-${process.arch} node-${process.version}\n`,
  );
}
