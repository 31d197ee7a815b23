export interface Figure {
  /** What follows `npm run bench --`. */
  readonly command: string;
  /** An estimate for two cores, with the set-up. */
  readonly minutes: number;
  /** Other stores that must be installed. Their versions are recorded. */
  readonly programs?: readonly string[];
  /** Each processor keeps its own result, which a run on another does not replace. */
  readonly isByProcessor?: true;
}

const MISSION = 'mission --share 0.25 --floor-round 2';
const STEADY = `${MISSION} --minutes 3 --round 20`;
/** Its second half is twice as long as a key may outlast its expiry. */
const CHURN = '--minutes 20';

/** The figures of a release, in the order in which they are measured. */
export const FIGURES = {
  core: {
    command: 'node-share --case search,backup,churn,drop,compact',
    minutes: 25,
    isByProcessor: true,
  },
  modes: { command: 'modes', minutes: 3 },
  steady: { command: STEADY, minutes: 4.5, isByProcessor: true },
  'steady-serial': { command: `${STEADY} --mode serial`, minutes: 4.5 },
  'default-heap': { command: `${STEADY} --case default-heap`, minutes: 4.5 },
  variants: {
    command: `${MISSION} --case disk,tls --minutes 1.5 --round 10 --warm-up 20 --data 256MiB`,
    minutes: 6,
  },
  work: {
    command: `${MISSION} --own-core --case scan,backup,restart,repair --minutes 1 --round 10 --repeats 2 --data 256MiB`,
    minutes: 10,
  },
  plans: {
    command: `${MISSION} --own-core --case join,decommission --minutes 0.5 --round 6 --data 1GiB`,
    minutes: 6,
  },
  availability: { command: 'availability --feed --calls 400000', minutes: 16.5 },
  soak: { command: 'soak --minutes 60', minutes: 61.5 },
  // At the default rate, three nodes and their client leave two cores no time for the purge.
  'churn-lww': { command: `churn --mode lww --rate 1000 ${CHURN}`, minutes: 41 },
  'churn-serial': { command: `churn --mode serial --rate 500 ${CHURN}`, minutes: 41 },
  life: { command: 'life --dir .cache/life', minutes: 120 },
  rates: { command: 'rates', minutes: 12 },
  refill: { command: 'refill --only join --cold --keys 200000', minutes: 3.5 },
  restore: { command: 'restore-by-node --merge', minutes: 2.5 },
  // With the default gossip interval, 48 nodes leave two cores no time for a plan.
  members: { command: 'many-nodes --gossip-ms 3000 --rate 10 --keys 300', minutes: 14 },
  peers: {
    command: 'peers --seconds 15 --warm-up 10 --keys 10000',
    minutes: 24,
    programs: ['etcd', 'valkey-server', 'cassandra'],
  },
  'peers-serial': {
    command: 'peers --mode serial --seconds 10 --warm-up 10 --keys 10000',
    minutes: 10,
    programs: ['etcd', 'cassandra'],
  },
  bank: { command: 'bank', minutes: 3.5, programs: ['etcd'] },
  redis: { command: 'redis --rounds 3', minutes: 1.5, programs: ['valkey-server'] },
  // With a few short rounds, one slow moment of the machine decides the p99.
  feed: { command: 'changes --only delay,backlog --seconds 5 --backlog 30000', minutes: 2.5 },
  paused: { command: 'paused --pause 200ms,1s --rounds 6', minutes: 1 },
  compression: { command: 'compression --data 32MiB --rounds 1 --round 0.2', minutes: 1 },
} as const satisfies Record<string, Figure>;

export type FigureName = keyof typeof FIGURES;
export const NAMES = Object.keys(FIGURES) as readonly FigureName[];

/** The figures that a release cannot have changed, and whose method it kept. Their earlier results stay. */
export const UNCHANGED: Readonly<Record<string, readonly FigureName[]>> = {
  '0.9.0': ['refill', 'restore', 'members', 'compression'],
  '0.10.0': ['members', 'compression', 'paused', 'feed'],
};
