import { LIMITS } from '../limits.js';

const NAME = /^[A-Za-z0-9._-]+$/;

/** The naming rule, for error messages. */
export const NAME_RULE = `1 to ${LIMITS.nodeNameLength} characters from A-Z a-z 0-9 . _ -`;

/** Whether a name is safe to display anywhere. */
export function isName(name: string): boolean {
  return name.length <= LIMITS.nodeNameLength && NAME.test(name);
}

/** Whether a name also starts with a letter or digit, so that it is safe as a path and an argument. */
export function isStrictName(name: string): boolean {
  return isName(name) && /^[A-Za-z0-9]/.test(name);
}
