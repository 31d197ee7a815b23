export interface Figure {
  /** What follows `npm run bench --`. */
  readonly command: string;
  /** An estimate for two cores, with the set-up. */
  readonly minutes: number;
  /** Other stores that must be installed. Their versions are recorded. */
  readonly programs?: readonly string[];
}

const MISSION = 'mission --share 0.25 --floor-round 2 --round 10 --warm-up 20';
const PEERS = 'peers --only kv,etcd --seconds 5 --warm-up 5 --keys 10000';

/** The figures of a release, in the order in which they are measured. */
export const FIGURES = {
  // The README compares these cases, so they share a run.
  steady: { command: `${MISSION} --minutes 1 --case steady,disk,tls`, minutes: 6 },
  'steady-serial': { command: `${MISSION} --minutes 1 --mode serial`, minutes: 2 },
  bank: { command: 'bank --only transfers', minutes: 2.5, programs: ['etcd'] },
  peers: { command: PEERS, minutes: 3.5, programs: ['etcd'] },
  'peers-serial': { command: `${PEERS} --mode serial`, minutes: 1.5, programs: ['etcd'] },
  redis: { command: 'redis --rounds 3', minutes: 1.5, programs: ['valkey-server'] },
  availability: { command: 'availability --feed --calls 150000', minutes: 7 },
  work: {
    command: `${MISSION} --minutes 0.5 --own-core --case scan,backup,repair --data 256MiB`,
    minutes: 4,
  },
  core: {
    command: 'node-share --case search --shares 0.15,0.25,0.4,0.55,0.7,0.9,1.2,1.5',
    minutes: 11,
  },
  modes: { command: 'modes --seconds 8 --warm-up 8', minutes: 2 },
  refill: { command: 'refill --only join --cold --keys 200000', minutes: 3 },
  restore: { command: 'restore-by-node --merge', minutes: 2.5 },
  // The log grows for over half an hour, and the verdict compares the last two quarters of the run.
  'churn-serial': {
    command: 'churn --mode serial --rate 500 --minutes 60 --control-minutes 0',
    minutes: 61,
  },
} as const satisfies Record<string, Figure>;

export type FigureName = keyof typeof FIGURES;
export const NAMES = Object.keys(FIGURES) as readonly FigureName[];
