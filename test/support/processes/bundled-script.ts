import { basename, join } from 'node:path';
import { build } from 'esbuild';
import { ROOT } from './staged-process.js';

/**
 * Bundles a test's own program, and returns the path to run. Loading its sources one by one would
 * take seconds at each start. The program gets the built dashboard, as users do.
 */
export async function bundledScript(path: string): Promise<string> {
  const outfile = join(ROOT, '.cache/test-scripts', `${basename(path, '.ts')}.mjs`);
  const dashboard = { path: join(ROOT, 'dist/tui/main.mjs'), external: true };
  await build({
    entryPoints: [join(ROOT, path)],
    outfile,
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    plugins: [
      {
        name: 'built-dashboard',
        setup: (bundler) => bundler.onResolve({ filter: /\/tui\/main\.js$/ }, () => dashboard),
      },
    ],
  });
  return outfile;
}
