// Loads dist/servers.cjs, the bundle of the node and the router.
'use strict';

const BUNDLE = 'servers.cjs';
const COMMANDS = ['node:start', 'router'];

/** Returns the arguments with the command's id first, if they start a server. */
function serverArguments(args) {
  const words = args.findIndex((word) => word.startsWith('-'));
  const rest = words === -1 ? [] : args.slice(words);
  const id = args.slice(0, args.length - rest.length).join(':');
  const wantsHelp = rest.includes('--help') || rest.includes('-h');
  return COMMANDS.includes(id) && !wantsHelp ? [id, ...rest] : undefined;
}

async function runServer(args) {
  if (args[0] === 'node:start') (await import('../dist/host/one-core.js')).restartForOneCore();
  const { loadBundle } = await import('./bundled-commands.mjs');
  await loadBundle(BUNDLE).run(args, require('node:path').dirname(__dirname));
}

module.exports = { BUNDLE, COMMANDS, runServer, serverArguments };
