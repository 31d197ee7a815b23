import { createRequire } from 'node:module';

// Imports are evaluated before the importing module, so this cannot be part of load-grpc.ts.
const isMissing = !('require' in globalThis);
// Only builtins are loaded, so any path will do. A CommonJS bundle has no `import.meta.url`.
if (isMissing) Reflect.set(globalThis, 'require', createRequire(process.execPath));

/** Removes the global `require` that loading this module added, before other code can see it. */
export function removeRequire(): void {
  if (isMissing) Reflect.deleteProperty(globalThis, 'require');
}
