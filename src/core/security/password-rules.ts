import { badUsage } from '../errors.js';

const SHORTEST = 8;
const LONGEST = 1024;

/** Checks a new password, without repeating it. @throws KvError KV_USAGE */
export function checkPassword(password: string): void {
  if (password.length < SHORTEST || password.length > LONGEST)
    throw badUsage(`a password must have ${SHORTEST} to ${LONGEST} characters`);
  if (/\p{Cc}/u.test(password))
    throw badUsage('a password must be one line, without control characters');
}
