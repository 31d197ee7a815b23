import { expect, it } from 'vitest';
import { participantsOf } from '../../../../src/node/serial/transactions/participants.js';
import { RoleChooser } from '../../../../src/node/serial/transactions/roles.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';
import { ScriptedNodes } from '../../client/scripted-nodes.js';

/** Returns the decider of the last call, on a node that has coordinated all of them. */
function deciderAfter(...calls: readonly string[]): string | undefined {
  const roles = new RoleChooser(new ScriptedNodes(() => undefined).process);
  const deciders = calls.map((names) => {
    const keys = names.split(' ').map((name) => utf8Encode(name));
    const writes = keys.map((key) => ({ kind: 'delete', key }) as const);
    const participants = participantsOf({ conditions: [], writes }, keys[0]!);
    roles.count({ namespace: 1, participants });
    return utf8Decode(roles.rolesOf({ namespace: 1, participants }, true).decider.partition);
  });
  return deciders.at(-1);
}

const times = (count: number, call: string): string[] => Array.from({ length: count }, () => call);

it('a busy payer does not decide for the fees, although its node sees few other calls', () => {
  expect(deciderAfter('bob fees', ...times(6, 'ada fees'))).toBe('fees');
});

it('the nodes of two equally busy keys choose the same decider', () => {
  expect(deciderAfter(...times(6, 'fees shop'))).toBe('fees');
  expect(deciderAfter(...times(6, 'shop fees'))).toBe('fees');
});

it('a few more uses do not change the decider among the other keys', () => {
  expect(deciderAfter('bob shop', ...times(6, 'ada fees shop'))).toBe('fees');
});
