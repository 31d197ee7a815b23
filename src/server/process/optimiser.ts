import v8 from 'node:v8';

const MAJOR = parseInt(process.versions.node);
/** With one of these, the operator has chosen V8's compilers, and `--turbofan` could undo that. */
const CHOSEN = /--(?:no[-_]?)?(?:opt|turbofan|maglev|jitless|lite[-_]mode|max[-_]opt\w*)(?![-\w])/;

/** Before Node.js 24, V8 has no cheaper optimiser, so a new node needs this one at once. */
export const OPTIMISER = { allow, freeRequests: MAJOR >= 24 ? 0 : 20_000 };

/**
 * Stops or resumes new jobs for V8's most costly compiler. Compiled code stays, and a function that was
 * refused asks again after some thousand calls.
 */
function allow(isAllowed: boolean): void {
  // Code that Maglev compiles under `--no-turbofan` would never ask again. Node.js 20 has no Maglev.
  if (MAJOR >= 22)
    v8.setFlagsFromString(isAllowed ? '--no-battery-saver-mode' : '--battery-saver-mode');
  else if (!CHOSEN.test([...process.execArgv, process.env['NODE_OPTIONS']].join(' ')))
    v8.setFlagsFromString(isAllowed ? '--turbofan' : '--no-turbofan');
}
