import { describe, expect, it } from 'vitest';
import { authorize, type Action } from '../../../../src/core/access/authorize.js';
import { ANONYMOUS_ROLES, type Caller, type Role } from '../../../../src/core/access/caller.js';

const ACTIONS: readonly (readonly [Action, Role])[] = [
  ['read', 'reader'],
  ['write', 'writer'],
  ['view-cluster', 'viewer'],
  ['change-cluster', 'operator'],
];

const callerWith = (roles: readonly Role[]): Caller => ({ kind: 'client', id: 'x', roles });

describe('authorize', () => {
  it.each(ACTIONS)('allows %s only with the role %s', (action, role) => {
    expect(authorize(callerWith([role]), action)).toBeUndefined();
    const others = ANONYMOUS_ROLES.filter((other) => other !== role);
    expect(authorize(callerWith(others), action)).toMatchObject({ code: 'KV_FORBIDDEN' });
  });

  it('allows every action for an anonymous caller', () => {
    for (const [action] of ACTIONS)
      expect(authorize(callerWith(ANONYMOUS_ROLES), action)).toBeUndefined();
  });
});
