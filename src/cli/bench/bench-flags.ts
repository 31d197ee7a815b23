import { Flags } from '@oclif/core';
import { badUsage } from '../../core/errors.js';
import { NAMESPACE_MODES } from '../../core/metadata/cluster-metadata.js';
import { parseDuration } from '../../stdx/duration.js';
import { quoted } from '../../stdx/nearest.js';
import { parseSize } from '../../stdx/size.js';
import { durationFlag, LEVEL_FLAGS } from '../flags.js';
import { replicationFlag } from '../namespace/namespace-flags.js';
import { CONCURRENCY_PER_JOB } from './phases.js';
import { MIN_VALUE_BYTES } from './verifier.js';
import { DISTRIBUTIONS, MIXES } from './workload.js';

const numberFlag = (
  helpValue: string,
  wanted: string,
  parse: (text: string) => number | undefined,
) =>
  Flags.custom<number>({
    helpValue,
    parse: async (text, _context, { name }) => {
      const value = parse(text);
      if (value !== undefined) return value;
      throw badUsage(`--${name}: ${quoted(text)} is not ${wanted}`);
    },
  });

const countFlag = (min: number, max: number, unit = '') =>
  numberFlag('N', `a whole number from ${min} to ${max}`, (text) => {
    const count = Number(new RegExp(`^(\\d+)(?:${unit})?$`).exec(text)?.[1]);
    return count >= min && count <= max ? count : undefined;
  });
const sizeFlag = numberFlag(
  'SIZE',
  `a valid size: use B, KiB or MiB, from ${MIN_VALUE_BYTES}B`,
  (text) => ((parseSize(text) ?? 0) >= MIN_VALUE_BYTES ? parseSize(text) : undefined),
);
const warmupFlag = numberFlag('TIME', 'a duration: use 0, 5s or 1m', (text) =>
  text === '0' ? 0 : parseDuration(text),
);

export const BENCH_FLAGS = {
  rate: countFlag(1, 10_000_000, '/s')({ summary: 'operations to start per second' }),
  concurrency: countFlag(
    1,
    100_000,
  )({
    summary: `operations to keep in flight [default: ${CONCURRENCY_PER_JOB} per job]`,
    exclusive: ['rate'],
  }),
  p99: durationFlag({ summary: 'latency goal; alone, it searches for the highest rate' }),
  duration: durationFlag({ summary: 'how long to measure [default: 30s]' }),
  warmup: warmupFlag({
    summary: 'how long to run before measuring [default: 5s]',
  }),
  jobs: countFlag(1, 64)({ summary: 'processes that generate the load', default: 1 }),
  workload: Flags.option({
    summary: 'mix of operations',
    options: Object.keys(MIXES) as (keyof typeof MIXES)[],
    default: 'default' as const,
  })(),
  writes: countFlag(0, 100, '%')({ summary: "percentage of writes [default: the workload's]" }),
  distribution: Flags.option({
    summary: "how keys are chosen [default: the workload's]",
    options: DISTRIBUTIONS,
  })(),
  keys: countFlag(1, 2_000_000_000)({ summary: 'keys to load first', default: 10_000 }),
  'value-size': sizeFlag({ summary: 'size of each value [default: 10KiB]' }),
  consistency: LEVEL_FLAGS.consistency,
  rack: LEVEL_FLAGS.rack,
  mode: Flags.option({
    summary: "the namespace's mode",
    options: NAMESPACE_MODES,
    default: 'lww' as const,
  })(),
  home: Flags.string({ helpValue: 'DC', summary: 'serial mode: the data centre that decides' }),
  replication: replicationFlag({ summary: "replicas per data centre [default: the cluster's]" }),
  'endpoints-only': Flags.boolean({ summary: 'dial no other nodes, as through a tunnel' }),
  direct: Flags.boolean({
    allowNo: true,
    default: true,
    summary: "ask a key's replicas directly, as the library does",
  }),
};
