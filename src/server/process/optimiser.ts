import v8 from 'node:v8';

/**
 * Stops or resumes new jobs for V8's most costly compiler. Compiled code stays, and a function that was
 * refused asks again after some thousand calls.
 */
export function allowOptimiser(isAllowed: boolean): void {
  // Code that Maglev compiles under `--no-turbofan` would never ask again.
  v8.setFlagsFromString(isAllowed ? '--no-battery-saver-mode' : '--battery-saver-mode');
}
