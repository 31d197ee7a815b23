// Loads dist/servers.cjs, the bundle of the node and the router.
'use strict';

const BUNDLE = 'servers.cjs';
const COMMANDS = ['node:start', 'router'];
/** The most that V8's flag takes: nearly 25 days. */
const LONGEST_DELAY_MS = 2 ** 31 - 1;

/** Returns the arguments with the command's id first, if they start a server. */
function serverArguments(args) {
  const words = args.findIndex((word) => word.startsWith('-'));
  const rest = words === -1 ? [] : args.slice(words);
  const id = args.slice(0, args.length - rest.length).join(':');
  const wantsHelp = rest.includes('--help') || rest.includes('-h');
  return COMMANDS.includes(id) && !wantsHelp ? [id, ...rest] : undefined;
}

/**
 * Node.js 20 cannot turn V8's memory reducer off at run time (ADR 0015). V8 reads this delay once,
 * when the heap first grows, so it comes before the bundle.
 */
function delayMemoryReducer() {
  require('node:v8').setFlagsFromString(`--gc-memory-reducer-start-delay-ms=${LONGEST_DELAY_MS}`);
}

async function runServer(args) {
  if (args[0] === 'node:start') (await import('../dist/host/one-core.js')).restartForOneCore();
  delayMemoryReducer();
  const { loadBundle } = await import('./bundled-commands.mjs');
  await loadBundle(BUNDLE).run(args, require('node:path').dirname(__dirname));
}

module.exports = { BUNDLE, COMMANDS, delayMemoryReducer, runServer, serverArguments };
