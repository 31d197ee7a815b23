import type { RawSettings } from '../../server/settings/gather-settings.js';
import { shellQuote } from '../../stdx/shell-words.js';

/** Settings for the first start only. After that, the data directory identifies the cluster. */
const FIRST_ONLY: ReadonlySet<string> = new Set([
  'init',
  'join',
  'cluster-name',
  'restore',
  'backup',
]);

/**
 * Builds the command that restarts a node with the same settings. Environment variables become
 * flags.
 */
export function startAgain(
  settings: RawSettings,
  { dataDir, file }: { readonly dataDir: string; readonly file: string | undefined },
): string {
  const given = Object.entries(settings).filter(([name]) => !FIRST_ONLY.has(name));
  const flags = given.filter(([, { origin }]) => /^(--|KV_NODE_|KV_INSECURE$)/.test(origin));
  const words = [
    ...(file === undefined ? [] : ['--config', file]),
    // The default directory depends on the node name and working directory, so make it explicit.
    ...(given.some(([name]) => name === 'data-dir') ? [] : ['--data-dir', dataDir]),
    ...flags.flatMap(([name, { text, value }]) => {
      if (typeof value !== 'boolean') return [`--${name}`, text];
      return value ? [`--${name}`] : [];
    }),
  ];
  return ['kv node start', ...words.map(shellQuote)].join(' ');
}
