// What both launchers do around their work. They are CommonJS because loading an ES module starts
// libuv's thread pool, after which its size is fixed.
'use strict';

const { closeSync, existsSync, readFileSync } = require('node:fs');
const { serverArguments } = require('./servers.js');

/** Node.js exits with this code if a top-level await never settles. */
const UNSETTLED = 13;
/** The threads mostly wait for the disk, so there are more of them than cores. */
const THREADS = { perCore: 4, min: 12, max: 64 };
const DIAL_CHECK_MS = 50;
/** The resources that are no pending work: dials, their sockets, and the standard streams. */
const IDLE = ['ConnectWrap', 'TCPSocketWrap', 'PipeWrap', 'TTYWrap'];

/** Runs `main` like the top level of an ES module. */
exports.launch = function launch(main) {
  if (process.argv.some((word) => /^(?:node[: ])?(?:start|config)$/.test(word)))
    sizeThreadPool(process);
  if (process.platform !== 'win32') leaveTerminalAlone();
  ignoreSigusr1();
  const unsettled = () => {
    process.exitCode ??= UNSETTLED;
  };
  process.once('beforeExit', unsettled);
  void main().then(() => {
    process.off('beforeExit', unsettled);
    // The channel to a supervisor would keep a finished command running.
    process.channel?.unref();
    const timer = setInterval(() => {
      if (onlyDialsRemain(process.getActiveResourcesInfo())) process.exit();
    }, DIAL_CHECK_MS);
    timer.unref();
  });
};

/**
 * Log rotation often sends SIGUSR1, on which Node.js would open its debugger to every local account.
 * A listener replaces that handler, and the processes that this one forks inherit the flag.
 */
function ignoreSigusr1() {
  process.on('SIGUSR1', () => undefined);
  process.execArgv.push('--disable-sigusr1');
}

/**
 * When it ends, Node.js gives a terminal the settings that it had at the start. A background job may
 * have started while the shell's line editor had turned echo off. Node.js skips a closed descriptor,
 * so a command that never opened its input, and so changed no setting, closes the terminal last.
 */
function leaveTerminalAlone() {
  const { isatty } = require('node:tty');
  let unused = [0, 1, 2].filter(isatty);
  if (unused.length === 0) return;
  // Adding and removing a listener removes Node.js's own handler, which also resets the terminal.
  const ignore = () => undefined;
  if (serverArguments(process.argv.slice(2)) !== undefined || isBackgroundJob())
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, ignore).off(signal, ignore);
  const close = () => unused.splice(0).forEach((fd) => closeSync(fd));
  process.on('exit', close).on('newListener', (event, listener) => {
    if (event === 'exit' && listener !== close)
      queueMicrotask(() => process.off('exit', close).on('exit', close));
  });
  // A crash is printed after the listeners for the exit have run.
  process.on('uncaughtExceptionMonitor', () => (unused = unused.filter((fd) => fd !== 2)));
  const { get } = Object.getOwnPropertyDescriptor(process, 'stdin');
  Object.defineProperty(process, 'stdin', {
    get() {
      if (isatty(0)) unused = [];
      return get.call(process);
    },
  });
}

/** Only Linux shows which process group owns the terminal. */
function isBackgroundJob() {
  if (!existsSync('/proc/self/stat')) return false;
  const fields = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1).split(' ');
  const [, , group, , , foreground] = fields;
  return group !== foreground;
}

/** The flags that users of etcdctl and kubectl type before the command. */
const LEADING_SWITCH = /^(?:-q|--(?:json|quiet|no-color|no-header))$/;
const LEADING_OPTION =
  /^(?:-[ceno]|--(?:endpoint|context|user|password-file|ca|cert|cert-key|(?:dial-)?timeout|namespace|consistency|output|color))(=|$)/;

/** Moves such flags behind the command and its arguments, where oclif expects them. */
exports.withFlagsLast = function withFlagsLast(args) {
  let first = 0;
  for (;;) {
    const option = LEADING_OPTION.exec(args[first] ?? '');
    if (option === null && !LEADING_SWITCH.test(args[first] ?? '')) break;
    first += option?.[1] === '' ? 2 : 1;
  }
  const rest = args.slice(first);
  if (rest.length === 0 || rest[0].startsWith('-')) return args;
  const end = rest.includes('--') ? rest.indexOf('--') : rest.length;
  return rest.toSpliced(end, 0, ...args.slice(0, first));
};

/**
 * Whether nothing but unanswered dials keeps the process running. gRPC cannot cancel a dial, so an
 * address behind a cut link would hold a finished command for minutes.
 */
function onlyDialsRemain(resources) {
  return resources.includes('ConnectWrap') && resources.every((one) => IDLE.includes(one));
}

function sizeThreadPool({ env, execArgv }) {
  // A preloaded ES module has already started the pool, and the node must not count on more threads.
  if (/--(?:import|(?:experimental-)?loader)\b/.test(`${execArgv} ${env.NODE_OPTIONS}`)) return;
  const threads = THREADS.perCore * require('node:os').availableParallelism();
  env.UV_THREADPOOL_SIZE ||= String(Math.min(THREADS.max, Math.max(THREADS.min, threads)));
}
