/**
 * Loads grpc-js in a way that also works in an ESM bundle. Import this before any module that uses
 * grpc-js. It is a CommonJS package, and esbuild leaves its imports of Node.js builtins to a
 * global `require`, which an ES module does not have.
 */
import { removeRequire } from './global-require.js';
import '@grpc/grpc-js';

removeRequire();
