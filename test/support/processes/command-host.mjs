// Runs one command of the built program after another, for `WarmStage`.
import { fileURLToPath } from 'node:url';
import { findBundled, loadBundle } from '../../../bin/bundled-commands.mjs';
import launcher from '../../../bin/launch.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
/** Node.js exits with this code if a top-level await never settles. */
const UNSETTLED = 13;
const bundles = new Map();

process.on('message', async ({ args, env, cwd, marker }) => {
  for (const name of Object.keys(process.env)) Reflect.deleteProperty(process.env, name);
  Object.assign(process.env, env, { NODE_ENV: 'production' });
  process.chdir(cwd);
  process.argv.splice(1, Infinity, `${root}bin/run.js`, ...args);
  let isSettled = false;
  // A command ends when its own process would, so a socket or timer that it leaks still shows.
  process.channel.unref();
  process.once('beforeExit', () => {
    const code = process.exitCode ?? (isSettled ? 0 : UNSETTLED);
    process.exitCode = undefined;
    process.channel?.ref();
    for (const stream of [process.stdout, process.stderr]) stream.write(`${marker}${code}\n`);
  });
  await dispatch(launcher.withFlagsLast(args));
  isSettled = true;
});

/** Makes the same choice as `bin/run.js`. */
async function dispatch(args) {
  const found = findBundled(args);
  if (found !== undefined) {
    if (!bundles.has(found.bundle)) bundles.set(found.bundle, loadBundle(found.bundle));
    await bundles.get(found.bundle).run(found.args, root);
    return;
  }
  const { run, settings } = await import('@oclif/core');
  settings.enableAutoTranspile = false;
  try {
    await run(args, { root, userPlugins: false });
  } catch (error) {
    const { reportEscaped } = await import(`${root}dist/cli/errors/escaped-error.js`);
    process.exitCode = reportEscaped(error, args);
  }
}
