import { describe, expect, it } from 'vitest';
import type { ErrorFacts } from '../../../src/core/error-reasons.js';
import { KvError, type ErrorCode } from '../../../src/core/errors.js';
import {
  olderEventFacts,
  olderHasLeft,
  olderIsUnsent,
  olderWarningCode,
} from '../../../src/core/older-sentences.js';
import { tlsRequired } from '../../../src/core/security/tls-required.js';
import type { EventView } from '../../../src/core/views/event-views.js';
import { repeatedBootError } from '../../../src/node/identity/hello-validation.js';
import { unavailable } from '../../../src/node/routing/explain.js';
import { revoked } from '../../../src/node/security/peer-rules.js';
import {
  decodeError,
  encodeError,
  errorFromMessage,
  errorToMessage,
} from '../../../src/rpc/wire/error-message.js';

const factsOf = ({ reason, subject, brief, highestBoot }: KvError): ErrorFacts => ({
  ...{ reason, subject, brief, highestBoot },
});

/** Receives an error as a release before 0.5.0 sends it. */
function fromOlder(error: KvError): KvError {
  const none = { reason: undefined, subject: undefined, brief: undefined, highestBoot: undefined };
  return errorFromMessage({ ...errorToMessage(error), ...none });
}

const REFUSED = 'the node refused this client: the certificate';
const CHECK = 'Check --cert, or ask an admin for a new certificate';
const ACTIONS = 'use create, alter, drop, create-serial, create-siblings';

/** The sentences are copied from the releases, the first of which is named. */
const RELEASED: readonly (readonly [release: string, ErrorCode, string, ErrorFacts])[] = [
  ['0.2', 'KV_FORBIDDEN', 'this node requires TLS', { reason: 'tls-required' }],
  [
    '0.2',
    'KV_FORBIDDEN',
    'this node requires a login: pass --cert, or --user with a password',
    { reason: 'login-required' },
  ],
  ['0.2', 'KV_FORBIDDEN', 'wrong user name or password', { reason: 'wrong-password' }],
  [
    '0.2',
    'KV_FORBIDDEN',
    `${REFUSED} does not have the subject O=CLUSTER, OU=node or user, CN=NAME. ${CHECK}`,
    { reason: 'bad-subject' },
  ],
  [
    '0.2',
    'KV_FORBIDDEN',
    `${REFUSED} has expired. ${CHECK}`,
    { reason: 'bad-certificate', brief: 'the certificate has expired' },
  ],
  [
    '0.2',
    'KV_FORBIDDEN',
    'the certificate of node n3 is revoked: a new one must be issued',
    { reason: 'login-revoked' },
  ],
  [
    '0.4',
    'KV_FORBIDDEN',
    'the certificate of node n3 is revoked, and the node is not a member: a new one must be issued',
    { reason: 'spare-revoked' },
  ],
  [
    '0.2',
    'KV_FORBIDDEN',
    'the certificate of n3 was revoked: issue and install a new one',
    { reason: 'revoked', subject: 'n3' },
  ],
  [
    '0.2',
    'KV_FORBIDDEN',
    'the certificate of n3 was presented for another node',
    { reason: 'wrong-name' },
  ],
  [
    '0.1',
    'KV_CLUSTER_MISMATCH',
    'n2 and this node have different histories of kv: it was given new voters while others went on; ',
    { reason: 'other-history' },
  ],
  [
    '0.2',
    'KV_USAGE',
    'this node does not accept forwarded Diagnostics calls',
    { reason: 'missing-method' },
  ],
  [
    '0.2',
    'KV_USAGE',
    'unknown topology action "heal": use leave, remove',
    { reason: 'unknown-action' },
  ],
  [
    '0.2',
    'KV_USAGE',
    `unknown namespace action "alter-with-limits-with-compression": ${ACTIONS}`,
    { reason: 'lacks-compression' },
  ],
  [
    '0.2',
    'KV_USAGE',
    `unknown namespace action "create-serial-with-limits": ${ACTIONS}`,
    { reason: 'lacks-limits' },
  ],
  ['0.2', 'KV_USAGE', '"s3://bucket/kv" is not an absolute path', { reason: 'lacks-objects' }],
  ['0.2', 'KV_USAGE', '"backups" is not an absolute path', {}],
  ['0.2', 'KV_USAGE', 'kv has no node named ', { reason: 'lacks-hosts' }],
  ['0.4', 'KV_USAGE', 'cluster kv has no node named n9', {}],
  [
    '0.2',
    'KV_PLAN_REFUSED',
    'n2 already owns ranges: start a new node with --join and use it as the replacement',
    { reason: 'lacks-in-place' },
  ],
  [
    '0.1',
    'KV_ROLLED_BACK',
    'this node runs its boot 3, and others have seen its boot 12: ',
    { highestBoot: 12 },
  ],
  [
    '0.2',
    'KV_ROLLED_BACK',
    'n2 (7f) started from an old disk image: it reports boot 3, sequence 90, epoch 40, but was seen at boot 5, sequence 99, epoch 41. ',
    { highestBoot: 5 },
  ],
  ['0.1', 'KV_CLONE', 'two processes run as n2 (7f) with boot 4: ', { highestBoot: 4 }],
];

describe("an older node's error", () => {
  it.each(RELEASED)('gets its facts from the sentence of %s: %s %s', (...row) => {
    const [, code, message, facts] = row;
    expect(factsOf(fromOlder(new KvError(code, message)))).toEqual(facts);
  });

  it.each([
    ['unavailable: write needs 2 of 3 (n1 ok)', 'write needs 2 of 3'],
    ['write timeout: 1 confirmed (n1 ok (a)); it may still apply; a retry is safe', '1 confirmed'],
    ['superseded: 1 confirmed (n1 ok (a)); why (b); it was not applied', '1 confirmed; why (b)'],
  ])('has a brief without title, replicas and outcome: %s', (message, brief) => {
    const replicas = [{ node: 'n1', state: 'ok', detail: '(a)' }];
    expect(fromOlder(new KvError('KV_UNAVAILABLE', message, { replicas })).brief).toBe(brief);
  });
});

describe("this release's error", () => {
  const group = { members: [0], needed: 1, dc: undefined, of: undefined };
  const errors = [
    tlsRequired(),
    revoked('n3'),
    repeatedBootError({ nodeId: '7f', name: 'n2', boot: 4 }),
    unavailable('read', group, [{ name: 'n1', state: 'down', forMs: 1000 }]),
  ];

  it.each(errors)('keeps its facts in any wording: $message', (error) => {
    const reworded = new KvError(error.code, 'other words', factsOf(error));
    expect(factsOf(decodeError(encodeError(reworded)))).toEqual(factsOf(error));
  });

  it.each(errors)('keeps its facts when an older node passes it on: $message', (error) => {
    expect(factsOf(fromOlder(error))).toEqual(factsOf(error));
  });

  it.each(RELEASED)('gets no facts from its wording: %s %s %s', (_, code, message) => {
    expect(factsOf(decodeError(encodeError(new KvError(code, message))))).toEqual({});
  });

  it('keeps the reason of the error that it wraps, unless the code changes', () => {
    const cause = revoked('n3');
    expect(factsOf(new KvError(cause.code, 'wrapped', { cause }))).toEqual(factsOf(cause));
    expect(factsOf(new KvError('KV_UNREACHABLE', 'wrapped', { cause }))).toEqual({});
  });
});

it('ignores the reason of a later release', () => {
  const message = { ...errorToMessage(tlsRequired()), reason: 'something-new' };
  expect(errorFromMessage(message).reason).toBeUndefined();
});

it.each([
  ['no replica has it yet: n1 keeps it as a hint for n2', 'KV_HINTED_ONLY'],
  ['no replica has it yet among the new owners: n1 stored it as a hint for n2', 'KV_HINTED_ONLY'],
  ['the key has 12 siblings, and the limit is 64; merge them', 'KV_SIBLINGS'],
  ['siblings has only 1 node, so each key has 1 of 3 replicas there: add nodes', 'KV_FEWER_COPIES'],
])('finds the code of the warning "%s"', (message, code) => {
  expect(olderWarningCode(message)).toBe(code);
});

it.each<[EventView['kind'], string, Partial<EventView>]>([
  ['gossip', 'n2 suspected (phi 1.6, silent 3.7 s)', { reason: 'suspect', subject: 'n2' }],
  ['gossip', 'n2 down: it is stopping', { reason: 'down', subject: 'n2' }],
  ['gossip', 'n2 up again after 4 s', { reason: 'up', subject: 'n2' }],
  ['gossip', 'n2 restarted (boot 3)', { reason: 'restarted', subject: 'n2' }],
  ['metadata', 'epoch 9: plan 8 is paused', { reason: 'plan' }],
  ['metadata', 'epoch 9: plan joins with 128 vnodes', { reason: 'entry' }],
])('finds the reason of the %s event "%s"', (kind, message, facts) => {
  const event = { sequence: 1, atMs: 0, node: 'n1', severity: 'info', kind, message } as const;
  expect(olderEventFacts(event)).toEqual(facts);
});

it('tells a departure from a failure, and an unsent step from a late one', () => {
  expect(olderHasLeft('it is stopping')).toBe(true);
  expect(olderHasLeft('silent 6.1 s, no answer to 1 direct and 3 indirect probes')).toBe(false);
  expect(olderHasLeft('silent 6.1 s, no reply to 1 direct and 3 indirect probes')).toBe(false);
  expect(['not sent: down', 'late for 2 s'].map(olderIsUnsent)).toEqual([true, false]);
});
