import { Metadata, status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import type { KvError } from '../../../../src/core/errors.js';
import type { Hello } from '../../../../src/core/messages.js';
import { METADATA_FORMAT } from '../../../../src/core/metadata/cluster-metadata.js';
import { HandshakeError, type TlsProblem } from '../../../../src/core/security/handshake-error.js';
import { tlsRequired } from '../../../../src/core/security/tls-required.js';
import { linkFailureOf, remedyText } from '../../../../src/core/views/link-failures.js';
import { refuseOtherNode } from '../../../../src/env/transport.js';
import { cloneError, validateHello } from '../../../../src/node/identity/hello-validation.js';
import { revoked } from '../../../../src/node/security/peer-rules.js';
import { connectionError } from '../../../../src/rpc/connection-error.js';
import { certificateProblem, protocolProblem } from '../../../../src/rpc/handshake-problem.js';

type Failure = KvError | undefined;

const address = { host: 'db2', port: 7401 };
const own: Hello = {
  ...{ clusterId: 'c', nodeId: '1', name: 'n1', boot: 1, nonce: '0' },
  ...{ sequence: 0, wireMin: 1, wireMax: 1, format: METADATA_FORMAT },
};
const hello = (other: Partial<Hello>): Failure =>
  validateHello({
    own,
    remote: { ...own, nodeId: '2', ...other },
    metadata: undefined,
    seen: undefined,
  });
const dial = (details: string): Failure =>
  connectionError(address, { code: status.UNAVAILABLE, details, metadata: new Metadata() });
const unreachable = (problem: TlsProblem): Failure => new HandshakeError('', problem);
const handshake = { host: 'db2', address: 'db2:7401', nowMs: Date.UTC(2030, 0), isPeer: true };
const certificate = (code: string, year: number): Failure => {
  const time = new Date(Date.UTC(year, 0)).toISOString();
  const fields = { valid_from: time, valid_to: time } as Parameters<typeof certificateProblem>[1];
  return unreachable(certificateProblem({ code, ...handshake }, fields));
};

it.each<[string, Failure]>([
  ['refused', dial('connect ECONNREFUSED')],
  ['closed', dial('read ECONNRESET')],
  ['no-route', dial('connect EHOSTUNREACH')],
  ['no-response', dial('connect ETIMEDOUT')],
  ['unresolved', dial('Name resolution failed')],
  ['not-kv', dial('Protocol error')],
  ['other', dial('something new')],
  ['version', hello({ wireMin: 9, wireMax: 9 })],
  ['other-cluster', hello({ clusterId: 'd' })],
  ['identity', cloneError(own)],
  ['other-node', refuseOtherNode({ nodeId: '2', ...address }, own)],
  ['own-revoked', revoked('n1')],
  ['revoked', unreachable(revoked('n2'))],
  ['revoked', revoked('n11')],
  ['own-no-tls', tlsRequired()],
  ['no-tls', unreachable(protocolProblem({ code: 'ERR_SSL_WRONG_VERSION_NUMBER', ...handshake }))],
  ['expired', certificate('CERT_HAS_EXPIRED', 2029)],
  ['authority-expired', certificate('CERT_HAS_EXPIRED', 2031)],
  ['not-yet-valid', certificate('CERT_NOT_YET_VALID', 2031)],
  ['untrusted', certificate('SELF_SIGNED_CERT_IN_CHAIN', 2031)],
  ['wrong-name', certificate('INVALID_PURPOSE', 2031)],
])('recognises the cause %s from the error that the code raises', (cause, error) => {
  expect(error && linkFailureOf(error, 'n1').cause).toBe(cause);
});

it('quotes the error of a cause from a later release, and leaves its text as it is', () => {
  const failure = { cause: 'constructor', detail: 'FROM $& TO', forMs: 0 };
  expect(remedyText(failure, { from: 'n1', to: 'n2' })).toMatch(/^FROM \$& TO: /);
});
