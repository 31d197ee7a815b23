import { expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { ballotAt, type QuorumState } from '../../../src/core/serial/paxos-rules.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { decodeRecord, encodeRecord } from '../../../src/core/version/record-codec.js';
import { Recovery } from '../../../src/node/repair/recovery.js';
import { Acceptor } from '../../../src/node/serial/paxos/acceptor.js';
import { BallotGate } from '../../../src/node/serial/paxos/ballot-gate.js';
import { Handover } from '../../../src/node/serial/handover/handover.js';
import { Register } from '../../../src/node/serial/paxos/registers.js';
import { Round } from '../../../src/node/serial/paxos/round.js';
import { SerialCoordinator } from '../../../src/node/serial/serial-coordinator.js';
import { SerialReplica } from '../../../src/node/serial/serial-replica.js';
import { assert } from '../../../src/stdx/assert.js';
import { SCENARIOS } from '../../support/serial/scenarios.js';
import { both, inMethod } from '../../support/sim/find-violation.js';

type Plant = ReturnType<typeof inMethod>;

function inInspect(mistake: Partial<QuorumState>): Plant {
  return inMethod(
    Round.prototype,
    'inspect',
    (right) =>
      async function (this: Round, keys) {
        const basis = await right.call(this, keys);
        return basis && { ...basis, quorumState: { ...basis.quorumState, ...mistake } };
      },
  );
}

function inPrepare(mistake: (quorumState: QuorumState) => Partial<QuorumState>): Plant {
  return inMethod(
    Round.prototype,
    'prepare',
    (right) =>
      async function (this: Round, request) {
        const basis = await right.call(this, request);
        return (
          basis && {
            ...basis,
            quorumState: { ...basis.quorumState, ...mistake(basis.quorumState) },
          }
        );
      },
  );
}

function notCopying(skipped: Parameters<Handover['copy']>[0]): Plant {
  return inMethod(
    Handover.prototype,
    'copy',
    (right) =>
      async function (this: Handover, kind) {
        if (kind !== skipped) await right.call(this, kind);
      },
  );
}

const restamping = inMethod(
  Round.prototype,
  'accept',
  (right) =>
    function (this: Round, ballot, proposal) {
      const records = proposal.records.map(({ key, value }) => {
        const dataKey = encodeDataKey({
          namespace: this.voters.namespace.id,
          token: tokenOf(key),
          key,
        });
        const record = decodeRecord(dataKey, value);
        assert(typeof record === 'object', 'the record is intact');
        return { key, value: encodeRecord(dataKey, { ...record, version: ballot }) };
      });
      return right.call(this, ballot, { ...proposal, version: ballot, records });
    },
);

const denyingUnknown = inMethod(
  SerialCoordinator.prototype,
  'execute',
  (right) =>
    function (this: SerialCoordinator, ...[namespace, operation, done]) {
      right.call(this, namespace, operation, (result) => {
        done(result instanceof KvError ? new KvError(result.code, result.message) : result);
      });
    },
);

function inOffer(mistake: Partial<Parameters<Round['offer']>[1]>): Plant {
  return inMethod(
    Round.prototype,
    'offer',
    (right) =>
      function (this: Round, proposal, read) {
        return right.call(this, proposal, { ...read, ...mistake });
      },
  );
}

const votingFirst = inMethod(
  Round.prototype,
  'offer',
  (right) =>
    async function (this: Round, proposal, read) {
      const { router } = this.context;
      const { epoch, namespace } = this.voters.plan;
      const body = { kind: 'accept', ballot: proposal.version, proposal } as const;
      const request = { kind: 'serial', epoch, namespace, key: this.key, body } as const;
      await new Promise((done) => {
        router.send(router.ownId, { request, remainingMs: 1_000 }, done);
      });
      return await right.call(this, proposal, read);
    },
);

const ignoringBasis = inMethod(
  Round.prototype,
  'offer',
  () =>
    function (this: Round, proposal) {
      return this.accept(proposal.version, proposal);
    },
);

const answeringAlone = inMethod(
  Round.prototype,
  'prepare',
  (right) =>
    async function (this: Round, request, mayOffer) {
      const basis = await right.call(this, request, mayOffer);
      Object.defineProperty(this, 'isAlone', { value: false });
      return basis;
    },
);

const forgettingKept = inMethod(
  Acceptor.prototype,
  'load',
  (right) =>
    async function (this: Acceptor, register) {
      const head = await right.call(this, register);
      register.kept = [];
      return head;
    },
);

const notFencing = inMethod(BallotGate.prototype, 'fence', () => () => undefined);
const notSettling = inMethod(SerialCoordinator.prototype, 'settle', () => () => Promise.resolve());

/** Its read of the lock table would finish an open proposal too. */
const notEndingIntents = inMethod(
  SerialCoordinator.prototype,
  'endIntents',
  () => () => Promise.resolve(),
);

const BUGS: readonly (readonly [bug: string, story: keyof typeof SCENARIOS, plant: Plant])[] = [
  [
    'the old ceiling is ignored',
    'restartForgetsPromise',
    inMethod(BallotGate.prototype, 'lowest', () => () => ballotAt(0)),
  ],
  [
    'a promise overtakes an accept',
    'prepareDuringSync',
    inMethod(Register.prototype, 'enter', () => () => true),
  ],
  [
    'a read trusts one accept',
    'readMeetsOneAccept',
    inInspect({ isDecided: true, isAgreed: true }),
  ],
  [
    'a proposer puts its own value over the open one',
    'writeMeetsOpenDecision',
    inPrepare(({ isDecided }) => (isDecided ? {} : { proposal: undefined, after: undefined })),
  ],
  ['finishing assigns a new version', 'writeMeetsOpenDecision', restamping],
  [
    'a proposal has no `after`',
    'nextWriteReplacesOpenDecision',
    inPrepare(() => ({ after: undefined })),
  ],
  ['a timeout is reported as not applied', 'readMeetsOneAccept', denyingUnknown],
  ['state is purged by age alone', 'openPastGracePeriod', both(notSettling, notEndingIntents)],
  ['a move does not finish open proposals', 'moveWithOpenDecision', notSettling],
  ['a move does not copy heads', 'moveWithoutLoser', notCopying('list-heads')],
  ['a move does not fence old promises', 'moveThenSlowClock', notFencing],
  ['a move does not copy ids', 'retryAfterMove', notCopying('list-receipts')],
  [
    'a ballot outlives its epoch',
    'ballotAcrossMove',
    // A takes part in the handover, whose fence would also stop this ballot.
    both(
      inMethod(SerialReplica.prototype, 'fenceOf', () => () => undefined),
      notFencing,
    ),
  ],
  [
    'a node votes before it has recovered',
    'lostDisk',
    inMethod(Recovery.prototype, 'hasLost', () => () => false),
  ],
  ['recovery does not fence the lost ballots', 'voteOutlivesLostDisk', notFencing],
  [
    'a read reports an expiry without a decision',
    'expiryDuringWrite',
    inInspect({ watermarkMs: Infinity }),
  ],
  ['a coordinator votes before a peer has', 'offerMissesDecision', votingFirst],
  ['a peer takes an offer for an accept', 'offerMissesDecision', ignoringBasis],
  ['a peer compares no records', 'offerFromGap', inOffer({ keys: [], versions: [] })],
  ['a peer compares no receipts', 'offerRepeatsId', inOffer({ ids: [] })],
  ["a peer does not judge an id's age", 'offerOutlivesReceipt', inOffer({ idsUntilMs: 2 ** 47 })],
  ['a failed condition is answered by one replica', 'conditionFailsOnGap', answeringAlone],
  [
    'one of five voters makes an offer',
    'offerAmongFive',
    inMethod(Round.prototype, 'suitsOffer', () => () => true),
  ],
  ['a new head drops the receipts of the last', 'retryAfterRewrite', forgettingKept],
];

it.each(BUGS)('the checker catches it when %s', async (_, scenario, plant) => {
  expect(await SCENARIOS[scenario]()).toBeUndefined();
  const takeOut = plant();
  expect(await SCENARIOS[scenario]().finally(takeOut)).toMatch(
    /no order of the operations|had another version/,
  );
});
