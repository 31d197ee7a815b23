import { fileURLToPath } from 'node:url';
import { ROOMY_HEAP } from './support/roomy-heap.js';

/** The benchmarks of each folder. A benchmark's name is its command, and the name of its file. */
const FOLDERS = {
  requests: [
    'cluster',
    'builds',
    'mission',
    'node-share',
    'modes',
    'peers',
    'redis',
    'changes',
    'serial',
    'bank',
    'hot-key',
    'clients',
    'wire',
  ],
  faults: ['availability', 'soak', 'latency', 'paused'],
  storage: ['store', 'space', 'compression', 'expiry', 'churn', 'backlogs', 'scale', 'life'],
  movement: ['refill', 'beside', 'repair', 'restore-by-node'],
  ring: ['allocation', 'many-nodes'],
  size: ['size'],
  cli: ['start', 'dashboard'],
  release: ['release'],
};

export const BENCHMARKS: readonly string[] = Object.values(FOLDERS).flat();

/** Returns the path of the program that runs a benchmark. */
export function fileOf(name: string): string {
  const [folder] = Object.entries(FOLDERS).find(([, names]) => names.includes(name)) ?? [];
  if (folder === undefined) throw new Error(`unknown benchmark ${name}`);
  return fileURLToPath(new URL(`${folder}/${name}.ts`, import.meta.url));
}

/** These send no load. They measure code in their own process, with the heap that it has for users. */
const WITHOUT_LOAD: readonly string[] = [...FOLDERS.cli, ...FOLDERS.size];

/** Returns the Node.js options of a benchmark. The processes that it forks inherit them. */
export function nodeArgsOf(name: string): string[] {
  return ['--import', 'tsx', ...(WITHOUT_LOAD.includes(name) ? [] : [ROOMY_HEAP])];
}
