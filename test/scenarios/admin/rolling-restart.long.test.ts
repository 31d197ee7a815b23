import { describe, expect, it, vi } from 'vitest';
import { failureOf } from '../../../src/cli/errors/exit-codes.js';
import { FailoverClient } from '../../../src/cli/failover-client.js';
import { nodeStateText } from '../../../src/cli/node/render-node-state.js';
import { RollingRestart, type RestartParts } from '../../../src/cli/restart/rolling-restart.js';
import { stopCheck, stopWarnings } from '../../../src/cli/restart/stop-safety.js';
import { surveyUntil, takeSurvey, timedOut, type Survey } from '../../../src/cli/restart/survey.js';
import { KvError } from '../../../src/core/errors.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import type { NodeReport } from '../../../src/core/views/node-views.js';
import { pause } from '../../../src/env/pause.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { defined } from '../../support/defined.js';

const { signal } = new AbortController();
const ALL = ['n1', 'n2', 'n3'];
const SERIAL = { mode: 'serial', defaultLevel: 'serial' } as const;

/** Runs the commands' logic on a simulated cluster, and records which nodes it stops. */
class Operator {
  readonly stopped: string[] = [];
  readonly cluster: ChangingCluster;
  #clients = 0;

  /** Nodes go to three racks, and to the data centres, in turn. */
  static async of(size: number, { dcs = 1, seed = 1 } = {}): Promise<Operator> {
    const cluster = await ChangingCluster.of(size, seed, (one) => {
      withLittleUpkeep(one);
      one.locationOf = (host) => {
        const at = Number(host.slice(1)) - 1;
        return { host, rack: `r${(at % 3) + 1}`, dc: `dc${(at % dcs) + 1}` };
      };
    });
    await cluster.scheduler.advance(10_000);
    return new Operator(cluster);
  }

  constructor(cluster: ChangingCluster) {
    this.cluster = cluster;
  }

  connect(through = 'n1'): FailoverClient {
    return new FailoverClient([clientAddressOf(through)], (endpoints) => {
      const options = { endpoints, routing: 'any', failFast: true } as const;
      return Promise.resolve(this.cluster.client(`c${++this.#clients}`, options).client);
    });
  }

  readonly restart: RestartParts['restart'] = async (nodes) => {
    this.stopped.push(nodes.map(({ name }) => name).join(' '));
    for (const { name } of nodes) if (this.cluster.find(name)) this.cluster.kill(name);
    await pause(this.clock(), 2_000, signal);
    for (const { name } of nodes) this.cluster.launch(name);
  };

  clock(): RestartParts['clock'] {
    return this.cluster.client(`c${++this.#clients}`).process;
  }

  /** Resolves to the result, or to the exit code and message. */
  async begin(given: Partial<RestartParts> = {}) {
    const parts: RestartParts = {
      ...{ cluster: this.connect(), clock: this.clock(), signal, timeoutMs: 30_000 },
      ...{ by: 'node', skip: [], allowOutage: false, fromStart: false, takeOver: false },
      ...{
        holder: `m${this.#clients}-1`,
        nonce: '0',
        hasEnded: () => false,
        commandOf: () => undefined,
      },
      ...{ note: () => Promise.resolve(), restart: this.restart, ...given },
    };
    try {
      return await new RollingRestart(parts, await takeSurvey(parts.cluster)).run();
    } catch (thrown) {
      const { exit, error } = failureOf(thrown);
      return `${exit} ${error.message}`;
    }
  }

  roll(given: Partial<RestartParts> = {}) {
    return this.cluster.scheduler.settle(this.begin(given), 300_000);
  }

  /** Starts a run that freezes in its first command, and returns a function that wakes it. */
  async freeze() {
    let wake: (() => void) | undefined;
    const end = this.begin({ restart: () => new Promise((resolve) => (wake = resolve)) });
    await this.cluster.until(() => wake !== undefined);
    return () => {
      wake?.();
      return this.cluster.run(end);
    };
  }

  /** Runs until the command leaves n2 down. */
  async failAtSecond(given: Partial<RestartParts> = {}): Promise<void> {
    const restart: RestartParts['restart'] = async (nodes) => {
      if (nodes[0]?.name !== 'n2') {
        await this.restart(nodes);
        return;
      }
      if (this.cluster.find('n2')) this.cluster.kill('n2');
      throw new KvError('KV_RESTART_STOPPED', 'failed');
    };
    expect(await this.roll({ restart, ...given })).toBe('75 failed');
    await this.cluster.scheduler.advance(15_000);
  }

  /** Connects through a client that alters every survey. */
  seeing(edit: (status: Survey['status']) => Partial<Survey['status']>): FailoverClient {
    const client = this.connect();
    const use = client.use.bind(client);
    client.use = async (call) => {
      const result = await use(call);
      const { status } = result as Partial<Survey>;
      return status ? { ...result, status: { ...status, ...edit(status) } } : result;
    };
    return client;
  }

  async problems(names: string, edit = (survey: Survey) => survey) {
    const survey = edit(await this.cluster.run(takeSurvey(this.connect())));
    const nodes = survey.status.nodes.filter(({ name }) => names.split(' ').includes(name));
    return stopCheck(survey)(nodes);
  }

  async create(spec: Partial<NamespaceSpec>): Promise<void> {
    const defaults = { replication: undefined, defaultTtlMs: undefined, defaultLevel: 'quorum' };
    const namespace = { name: 'other', mode: 'lww', ...defaults, ...spec } as const;
    const { namespaces } = this.cluster.at('n1').node.admin;
    await this.cluster.run(namespaces.change({ action: 'create', namespace }, 5_000));
  }
}

function lacking(node: string, reason: string) {
  const unavailable = [{ node, reason: expect.stringContaining(reason) as unknown }];
  return ['ranges', 'voters'].map((kind) => ({ kind, permanent: false, unavailable }));
}

describe('the check before a stop', () => {
  it('does not count on a node that is drained, in maintenance, claimed or down', async () => {
    const operator = await Operator.of(3);
    const { cluster } = operator;
    expect(await operator.problems('n2')).toEqual([]);
    const wake = await operator.freeze();
    expect(await operator.problems('n2')).toMatchObject(lacking('n1', 'being restarted'));
    await wake();
    cluster.at('n3').node.admin.drain(true);
    await cluster.scheduler.advance(1_000);
    expect(await operator.problems('n2')).toMatchObject(lacking('n3', 'drained'));
    await cluster.change('n1', { action: 'maintain', node: 'n3' });
    expect(await operator.problems('n2')).toMatchObject(lacking('n3', 'maintenance'));
    await cluster.lose('n3');
    expect(await operator.problems('n2')).toMatchObject(lacking('n3', 'down'));
    expect(await operator.problems('n3')).toEqual([]);
  });

  it.each<[string, Partial<NodeReport>]>([
    ['stalled', { ready: false, notReadyReason: 'its disk has stalled' }],
    ['full disk', { writesRefused: 'full' }],
    [
      'recovering',
      { recovery: { forMs: 1, ranges: 9, back: 8, alone: 0, aloneIn: [], awaited: [] } },
    ],
  ])('does not count on a node that reports: %s', async (reason, facts) => {
    const edit = (survey: Survey): Survey => {
      const nodes = survey.status.nodes.map((node) =>
        node.name === 'n3' ? { ...node, report: { ...defined(node.report), ...facts } } : node,
      );
      return { ...survey, status: { ...survey.status, nodes } };
    };
    expect(await (await Operator.of(3)).problems('n2', edit)).toMatchObject(lacking('n3', reason));
  });

  it("trusts neither one node's view nor a minority's", async () => {
    const operator = await Operator.of(3);
    const { cluster } = operator;
    const cut = async (one: string, other: string): Promise<void> => {
      cluster.network.cut(one, other);
      cluster.network.cut(other, one);
      cluster.network.reset(one, other);
      await cluster.scheduler.advance(40_000);
    };
    await cut('n2', 'n3');
    expect(await operator.problems('n1')).toHaveLength(2);
    cluster.network.healAll();
    for (const other of ['n2', 'n3']) await cut('n1', other);
    expect((await operator.problems('n2')).at(-1)?.message).toMatch('n1 cannot reach a majority');
  });

  it('covers local quorums and the home of a serial namespace', async () => {
    const operator = await Operator.of(6, { dcs: 2 });
    await operator.create({ mode: 'serial', home: 'dc2', defaultLevel: 'serial' });
    expect(await operator.problems('n1 n2')).toEqual([]);
    await operator.cluster.lose('n6');
    expect(await operator.problems('n1')).toEqual([]);
    expect(await operator.problems('n2')).toMatchObject([
      { namespaces: ['default'], dc: 'dc2' },
      { namespaces: ['other'], dc: 'dc2' },
    ]);
  });

  it('waits for the other of two replicas, although an outage is certain', async () => {
    const operator = await Operator.of(3);
    await operator.create({ replication: { dc1: 2 } });
    await operator.cluster.lose('n3');
    const problems = await operator.problems('n2');
    const own = problems.filter(({ namespaces }) => namespaces?.includes('other'));
    expect(own.map(({ permanent }) => permanent)).toEqual([true, false]);
  });

  it.each([1, 2])('waits while only %i of three new nodes are voters', async (count) => {
    const operator = await Operator.of(3);
    const early = ({ nodes }: Survey['status']) => ({
      nodes: nodes.map((node, at) => ({ ...node, voter: at < count })),
      voters: { total: count, alive: count },
    });
    const survey = await operator.cluster.run(takeSurvey(operator.seeing(early)));
    // The last node is no voter yet, but may become one before it stops.
    for (const node of survey.status.nodes)
      expect(stopCheck(survey)([node])).toMatchObject([
        { permanent: false, message: expect.stringContaining('still choosing') as unknown },
      ]);
    let surveys = 0;
    await operator.roll({ cluster: operator.seeing((one) => (surveys++ < 3 ? early(one) : {})) });
    expect(operator.stopped.toSorted()).toEqual(ALL);
  });

  it('does not wait for more voters in a cluster of two', async () => {
    const problems = await (await Operator.of(2)).problems('n1');
    expect(problems.at(-1)).toMatchObject({ kind: 'voters', permanent: true });
  });

  it('covers the next owners once a plan runs', async () => {
    const operator = await Operator.of(3);
    const { cluster } = operator;
    await cluster.join('n4');
    await cluster.scheduler.advance(10_000);
    expect(await operator.problems('n2 n4')).toEqual([]);
    const { plan } = await cluster.change('n1', { action: 'commit' });
    await cluster.change('n1', { action: 'pause', plan: defined(plan).id });
    expect((await operator.problems('n2 n4'))[0]?.message).toMatch('planned ranges');
    expect(await operator.problems('n1 n4')).toEqual([]);
  });
});

describe('maintenance mode', () => {
  const ON = { action: 'maintain', node: 'n3' } as const;

  it('is refused while another replica recovers, like a stop', async () => {
    const operator = await Operator.of(3);
    const { cluster } = operator;
    await operator.create(SERIAL);
    // The recovery of a serial namespace waits out the ballots that the node may have forgotten.
    cluster.kill('n2');
    cluster.acceptingRollback.add('n2');
    await cluster.run(cluster.launch('n2').up());
    await cluster.scheduler.advance(3_000);
    expect(await cluster.refusal('n1', ON)).toContain('n2 is recovering');
  });

  it('is refused while another replica is being restarted, but not for a node that is down', async () => {
    const operator = await Operator.of(3);
    await operator.freeze();
    expect(await operator.cluster.refusal('n2', ON)).toContain('n1 is being restarted');
    await operator.cluster.lose('n3');
    await operator.cluster.change('n2', ON);
  });

  it('warns, as a drain does, of what only the check before a stop refuses', async () => {
    const { cluster } = await Operator.of(3);
    const { client } = cluster.client('c');
    expect(await cluster.run(stopWarnings(client, ['n3']))).toEqual([]);
    cluster.at('n2').node.admin.drain(true);
    await cluster.scheduler.advance(1_000);
    await cluster.change('n1', ON);
    expect(await cluster.run(stopWarnings(client, ['n3']))).toMatchObject([
      { code: 'KV_NOT_SAFE_TO_STOP', message: expect.stringContaining('n2 is drained') as unknown },
    ]);
  });
});

describe('a rolling restart', () => {
  it('outlives its only endpoint, leaves no lock, and starts afresh the next time', async () => {
    const operator = await Operator.of(3);
    await operator.roll();
    expect(await operator.roll()).toMatchObject({ earlier: [], down: [] });
    expect(operator.stopped).toEqual([...ALL, ...ALL]);
    const { namespaces } = operator.cluster.view('n1').metadata;
    expect(namespaces).toHaveLength(1);
  });

  it('does not count on a node that warms up, and the status shows it', async () => {
    const operator = await Operator.of(3);
    const { cluster } = operator;
    cluster.at('n3').node.readiness.isWarmingUp = true;
    expect(await operator.problems('n2')).toMatchObject(lacking('n3', 'is warming up'));
    expect(await operator.problems('n3')).toEqual([]);
    const { nodes } = await cluster.run(cluster.at('n1').node.admin.status());
    expect(nodes.map(nodeStateText)).toEqual(['up', 'up', 'warming up']);
  });

  it('stops no further node while the last one warms up', async () => {
    const operator = await Operator.of(3);
    const { cluster } = operator;
    const restart = vi.fn(async () => {
      cluster.kill('n1');
      const run = cluster.launch('n1');
      await run.up();
      run.node.readiness.isWarmingUp = true;
    });
    expect(await operator.roll({ restart })).toMatch(/^124 .*n1 is warming up/);
    expect(restart).toHaveBeenCalledOnce();
  });

  it('continues with the node that a failed run left down', async () => {
    const operator = await Operator.of(3);
    await operator.failAtSecond();
    expect(await operator.roll()).toMatchObject({ earlier: ['n1'] });
    expect(operator.stopped).toEqual(ALL);
  });

  it('repeats a step whose command failed after the restart', async () => {
    const operator = await Operator.of(3);
    const restart: RestartParts['restart'] = async (nodes) => {
      await operator.restart(nodes);
      throw new KvError('KV_RESTART_STOPPED', 'failed');
    };
    await operator.roll({ restart });
    await operator.cluster.scheduler.advance(15_000);
    await operator.roll({ restart: () => Promise.reject(timedOut(1, 'hung')) });
    expect(await operator.problems('n2')).toMatchObject(lacking('n1', 'being restarted'));
    await operator.roll();
    expect(operator.stopped).toEqual(['n1', ...ALL]);
  });

  it('starts afresh after a day, and says so', async () => {
    const operator = await Operator.of(3);
    await operator.failAtSecond();
    const cluster = operator.seeing(({ atMs }) => ({ atMs: atMs + 25 * 3_600_000 }));
    const note = vi.fn(() => Promise.resolve());
    expect(await operator.roll({ cluster, note })).toMatchObject({ earlier: [] });
    expect(note).toHaveBeenCalledWith(expect.stringContaining('starting afresh'));
  });

  it.each(['rerun', 'boot', 'expiry'])('keeps its claim after a timeout, until %s', async (end) => {
    const operator = await Operator.of(3);
    const { cluster } = operator;
    await operator.roll({ restart: () => Promise.reject(timedOut(1, 'hung')) });
    expect(await operator.problems('n2')).toMatchObject(lacking('n1', 'being restarted'));
    expect(await operator.roll({ skip: ['n1'] })).toMatch(/^6 .*may still run/);
    if (end === 'rerun') expect(await operator.roll()).toMatchObject({ steps: { length: 3 } });
    if (end === 'boot') {
      await cluster.lose('n1');
      cluster.launch('n1');
    }
    await cluster.scheduler.advance(end === 'expiry' ? 62_000 : 10_000);
    expect(await operator.problems('n2')).toEqual([]);
  });

  it.each([
    [1, false],
    [2, true],
  ])(
    'with one node down and %i unlisted hint targets, asks about each node: %s',
    async (hintTargets, asks) => {
      const operator = await Operator.of(6);
      await operator.cluster.join('n7');
      await operator.cluster.lose('n7');
      const unlisted = { hintTargets, hints: 9, hintBytes: 9 };
      const cluster = operator.seeing(({ nodes }) => ({
        nodes: nodes.map((one) =>
          one.report ? { ...one, report: { ...one.report, unlisted } } : one,
        ),
      }));
      const restart: RestartParts['restart'] = async (nodes) => {
        await operator.restart(nodes);
        await pause(operator.clock(), 15_000, signal);
      };
      // The timeout allows a single poll.
      const end = await operator.roll({
        cluster,
        restart,
        by: 'rack',
        skip: ['n2', 'n3', 'n5', 'n6'],
        timeoutMs: 0,
      });
      expect(end).toEqual(
        asks
          ? expect.stringContaining('may have hints')
          : expect.objectContaining({ down: ['n7'] }),
      );
    },
  );

  it('can start over, beginning with the node that is down', async () => {
    const operator = await Operator.of(3);
    await operator.failAtSecond();
    await operator.failAtSecond({ fromStart: true });
    await operator.roll({ skip: ['n3'] });
    expect(operator.stopped).toEqual(['n1', 'n2', 'n1']);
  });

  it('notices a command that restarts nothing', async () => {
    const operator = await Operator.of(3);
    expect(await operator.roll({ restart: () => Promise.resolve() })).toMatch(/^75 .*n1 did not/);
    expect(operator.cluster.view('n1').metadata.namespaces).toHaveLength(1);
  });

  it('waits for hints, also when it continues', async () => {
    const operator = await Operator.of(3);
    const { cluster } = operator;
    await operator.failAtSecond();
    await cluster.run(cluster.at('n3').node.admin.hints('pause', 'n2'));
    await cluster.put('n3', 'missed', 'v');
    for (let run = 0; run < 2; run++)
      expect(await operator.roll()).toMatch(/^124 .*n2 has 1 paused hint/);
    await cluster.run(cluster.at('n3').node.admin.hints('resume', 'n2'));
    await operator.roll();
    expect(operator.stopped).toEqual(ALL);
  });

  it('takes the safe steps first, and a down node once it has returned', async () => {
    const operator = await Operator.of(6);
    await operator.cluster.lose('n6');
    const end = operator.begin({ by: 'rack' });
    await operator.cluster.scheduler.advance(20_000);
    expect(operator.stopped).toEqual(['n3']);
    operator.cluster.launch('n6');
    await operator.cluster.run(end);
    expect(operator.stopped.toSorted()).toEqual(['n1 n4', 'n2 n5', 'n3', 'n6']);
  });

  it('leaves out a down node that no quorum needs', async () => {
    const operator = await Operator.of(3);
    await operator.cluster.join('n4');
    await operator.cluster.lose('n4');
    expect(await operator.roll()).toMatchObject({ down: ['n4'] });
    expect(operator.stopped).toEqual(ALL);
  });

  it.each([1, 2, 3])('of %i nodes with too few replicas needs consent', async (size) => {
    const operator = await Operator.of(size);
    await operator.create({ replication: { dc1: 1 } });
    expect(await operator.roll()).toMatch(/^6 n1 can never stop safely/);
    expect(await operator.roll({ allowOutage: true })).toMatchObject({ down: [] });
    expect(operator.stopped).toEqual(ALL.slice(0, size));
  });

  it.each([1, 2, 3, 4])('lets one of three racing runs go on (seed %i)', async (seed) => {
    const operator = await Operator.of(3, { seed });
    if (seed % 2 === 0) await operator.failAtSecond();
    const runs = ['n1', 'n3', 'n3'].map((name) =>
      operator.begin({ cluster: operator.connect(name) }),
    );
    const ends = await operator.cluster.run(Promise.all(runs));
    expect(ends.filter((end) => typeof end === 'string' && end.startsWith('6 '))).toHaveLength(2);
    expect(operator.stopped).toEqual(ALL);
  });

  it('does not start beside the command of a killed run, even after the lease', async () => {
    const operator = await Operator.of(3);
    await operator.freeze();
    await operator.cluster.lose('n1');
    const killed = () => ({ cluster: operator.connect('n2'), hasEnded: () => true });
    for (const waitMs of [0, 62_000]) {
      await operator.cluster.scheduler.advance(waitMs);
      expect(await operator.roll({ ...killed(), commandOf: () => 77 })).toMatch(/^6 .*process 77/);
    }
    await operator.roll(killed());
    expect(operator.stopped).toEqual(ALL);
  });

  it.each([false, true])(
    'replaces a frozen run, which then stops (forced: %s)',
    async (takeOver) => {
      const operator = await Operator.of(3);
      const wake = await operator.freeze();
      expect(await operator.roll()).toMatch(/^6 another restart .* at n1/);
      expect(await operator.roll({ hasEnded: () => true })).toMatch(/^6 .*may still run/);
      if (!takeOver) await operator.cluster.scheduler.advance(62_000);
      await operator.roll({ takeOver });
      expect(await wake()).toMatch(/^6 .*taken over/);
      expect(operator.stopped).toEqual(ALL);
    },
  );
});

describe('a rolling restart as a job', () => {
  it('shows in the status and the events, and its lock does not', async () => {
    const operator = await Operator.of(3);
    const look = async () => {
      const client = operator.connect('n3');
      const { status } = await operator.cluster.run(takeSurvey(client));
      const events = await operator.cluster.run(
        client.use((one) => one.askAny((node, ms) => node.events({ limit: 200 }, ms))),
      );
      expect(JSON.stringify([status, events])).not.toContain('kv-restart');
      const told = events.flatMap(
        ({ message }) => /restart-\w{4} ([a-z ]*[a-z])/.exec(message)?.[1] ?? [],
      );
      return { rows: status.jobs?.rows, told };
    };
    await operator.failAtSecond();
    const stopped = await look();
    expect(stopped.rows).toMatchObject([
      { state: 'interrupted', step: 'at n2', done: 1, total: 3 },
    ]);
    expect(stopped.told).toEqual(['begins', 'is interrupted']);
    await operator.freeze();
    const again = await look();
    expect(again.rows).toMatchObject([{ job: stopped.rows?.[0]?.job, state: 'running' }]);
    expect(again.told).toEqual([...stopped.told, 'continues']);
  });
});

it.each([
  ['outlasts a first survey that times out', 'KV_READ_TIMEOUT', 0],
  ['ends at once if its endpoint has never responded', 'KV_UNREACHABLE', 69],
] as const)('the wait of safe-to-stop %s', async (_, code, exit) => {
  const { cluster } = await Operator.of(1);
  const failures = [new KvError(code, 'no reply')];
  const failing = new FailoverClient([clientAddressOf('n1')], async (endpoints) => {
    const failure = failures.pop();
    if (failure !== undefined) throw failure;
    return cluster.client('c1', { endpoints }).client;
  });
  const note = (): Promise<void> => Promise.resolve();
  const clock = cluster.at('n1').process;
  const parts = { cluster: failing, clock, signal, timeoutMs: 60_000, note };
  const ended = surveyUntil(parts, () => undefined).then(
    () => 0,
    (error: unknown) => failureOf(error).exit,
  );
  expect(await cluster.run(ended)).toBe(exit);
});
