import type { Plugin } from 'vitest/config';

/** An import of names from one of our files, as Vite prints it after it has removed the types. */
const NAMED_IMPORT = /^import \{(.+)\} from ("\..+");$/gm;

/**
 * Makes each module read its imports once, when it loads.
 *
 * Vite otherwise calls a getter on every use of an imported name, which V8 cannot inline. The
 * result is the same, because our modules form no cycle and never assign to an export.
 */
export const constantImports: Plugin = {
  name: 'constant-imports',
  transform(source, path) {
    // Vitest rearranges the imports of a test file around `vi.mock`.
    if (/\.test\.tsx?$/.test(path)) return undefined;
    let count = 0;
    const code = source.replace(NAMED_IMPORT, (_, names: string, from: string) => {
      const all = `$module${count++}`;
      return `import * as ${all} from ${from}; const {${names.replaceAll(' as ', ': ')}} = ${all};`;
    });
    // No line moves, so the source map stays valid.
    return { code, map: null };
  },
};
