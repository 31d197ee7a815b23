import { BadFrame } from './bad-frame.js';

/** Returns a mandatory nested message. @throws BadFrame if it is missing */
export function required<T>(message: T | undefined): T {
  if (message === undefined) throw new BadFrame('a nested message is missing');
  return message;
}
