import { Box } from 'ink';
import { garbageShareOf } from '../../../core/views/log-views.js';
import type { ReactNode } from 'react';
import type { NodeView } from '../../../core/views/node-views.js';
import type { ShardView, StorageView } from '../../../core/views/storage-views.js';
import { formatCount, formatElapsed, formatShare, UNKNOWN } from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { countOf } from '../../../stdx/wording.js';
import { bodyArea } from '../../state/layout.js';
import { shownFacts } from '../../state/state.js';
import { Line, Stack } from '../../widgets/Boxes.js';
import { figureColumn } from '../../widgets/columns.js';
import { Rule } from '../../widgets/Rule.js';
import { Table, type Column } from '../../widgets/Table.js';
import type { ViewProps } from '../view.js';
import { Facts } from './Facts.js';
import { fact, type Fact } from './node-facts.js';

type Level = ShardView['levels'][number];

/** The heights of `Store`, with its rule: a summary, or a line for each fact and level. */
export const STORE_ROWS = { brief: 4, full: 9 };
/** The table of levels needs this width beside the facts. */
const LEVEL_CELLS = 46;
const MIN_FACT_CELLS = 64;

const LEVEL_COLUMNS: readonly Column<Level>[] = [
  figureColumn({ id: 'level', width: 5, value: ({ level }) => level, show: String }),
  figureColumn({ id: 'files', width: 5, value: ({ files }) => files, show: formatCount }),
  figureColumn({ id: 'size', width: 8, value: ({ bytes }) => bytes, show: formatSize }),
  figureColumn({ id: 'read', width: 8, value: (one) => one.readBytes, show: formatSize }),
  figureColumn({ id: 'written', width: 8, value: (one) => one.writtenBytes, show: formatSize }),
];

interface StoreProps extends ViewProps {
  readonly node: NodeView;
  readonly rows: number;
}

/** A node's record log, garbage, index levels, compaction and scrub. */
export function Store({ state, tick, node, rows }: StoreProps): ReactNode {
  const { storage } = shownFacts(state);
  const view = node.report && storage?.node === node.name ? storage.view : undefined;
  return (
    <Stack height={rows}>
      <Rule title="store" />
      {typeof view === 'string' && <Line role="bad">cannot load: {view}</Line>}
      {view === undefined && <Line role="dim">{node.report ? 'loading' : 'no reply'}</Line>}
      {typeof view === 'object' && (
        <Figures
          view={view}
          nowMs={tick.status.atMs}
          width={bodyArea(state).width}
          isBrief={rows < STORE_ROWS.full}
        />
      )}
    </Stack>
  );
}

interface FiguresProps {
  readonly view: StorageView;
  readonly nowMs: number;
  readonly width: number;
  readonly isBrief: boolean;
}

function Figures({ view, nowMs, width, isBrief }: FiguresProps): ReactNode {
  const [shard] = view.shards;
  if (shard === undefined) return null;
  const [log, garbage] = logFacts(shard);
  const index = indexFact(shard);
  const compaction = compactionFact(view, shard);
  const scrub = scrubFact(shard, nowMs);
  if (isBrief)
    return (
      <>
        <Facts facts={[fact('log', `${log.value.text}; garbage ${garbage.value.text}`), index]} />
        <Box>
          <Facts facts={[compaction]} width={Math.floor(width / 2)} />
          <Facts facts={[scrub]} width={Math.ceil(width / 2)} />
        </Box>
      </>
    );
  const hasTable = width >= MIN_FACT_CELLS + LEVEL_CELLS && shard.levels.length > 0;
  const facts = [log, garbage, index, compaction, scrub, ...furtherFacts(shard)];
  return (
    <Box>
      <Facts facts={facts} width={hasTable ? Math.min(90, width - LEVEL_CELLS) : width} />
      {hasTable && (
        <Table
          columns={LEVEL_COLUMNS}
          rows={shard.levels.slice(0, STORE_ROWS.full - 2)}
          width={LEVEL_CELLS}
        />
      )}
    </Box>
  );
}

function logFacts({ log }: ShardView): readonly [log: Fact, garbage: Fact] {
  if (log === undefined) return [fact('log', 'none in this release'), fact('garbage', 'unknown')];
  const { bytes, neededBytes, segments, freedBytes, stuckSegments } = log;
  const garbage = bytes - neededBytes;
  const text = `${formatSize(garbage)} (${formatShare(garbageShareOf(log))}), ${formatSize(freedBytes)} freed`;
  return [
    fact('log', `${formatSize(bytes)} in ${countOf(segments, 'segment')}`),
    fact('garbage', text, stuckSegments > 0 ? 'warn' : undefined),
  ];
}

function indexFact({ levels, memoryBytes }: ShardView): Fact {
  const used = levels.filter(({ files }) => files > 0);
  const sizes = used.map(({ level, bytes }) => `L${level} ${formatSize(bytes)}`);
  return fact('index', [`memory ${formatSize(memoryBytes)}`, ...sizes].join(', '));
}

function compactionFact({ jobs }: StorageView, { log }: ShardView): Fact {
  const job = jobs.find(({ kind, state }) => kind === 'compact' && state !== 'none');
  if (job?.state === 'running')
    return fact('compact', `running, ${job.doneParts} of ${job.parts} parts`, 'info');
  if (job?.state === 'failed') return fact('compact', `failed: ${job.reason}`, 'bad');
  if (job !== undefined)
    return fact(
      'compact',
      `${job.state}, ${formatSize(job.beforeBytes)} to ${formatSize(job.afterBytes)}`,
    );
  return fact('compact', `automatic, ${formatSize(log?.movedBytes ?? 0)} moved`);
}

function scrubFact({ scrub }: ShardView, nowMs: number): Fact {
  const { progress, endedAtMs, rotten, unreadable } = scrub;
  const last =
    endedAtMs === undefined
      ? 'first pass'
      : `last pass ${formatElapsed(Math.max(0, nowMs - endedAtMs))} ago`;
  const text = `${formatShare(progress)}, ${last}`;
  const damage = rotten + unreadable;
  return damage === 0
    ? fact('scrub', text)
    : fact('scrub', `${formatCount(damage)} damaged, ${text}`, 'bad');
}

function furtherFacts(shard: ShardView): readonly Fact[] {
  const { writtenBytes, writeAmplification, tombstoneShare, loadBytes, compressionRatio } = shard;
  const amplified =
    writeAmplification === undefined ? '' : `, amplified ${writeAmplification.toFixed(1)}x`;
  const stored =
    compressionRatio === undefined ? '' : `, stored at ${formatShare(compressionRatio)}`;
  const share = tombstoneShare === undefined ? UNKNOWN : formatShare(tombstoneShare);
  const space = shard.tombstones?.bytes ? `, ${formatSize(shard.tombstones.bytes)}` : '';
  return [
    fact('records', formatSize(loadBytes) + stored),
    fact('written', `${formatSize(writtenBytes)} since its start${amplified}`),
    fact('deletes', `${share} of the records${space}`),
  ];
}
