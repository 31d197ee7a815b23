import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { WIRE_VERSION } from '../../../../src/core/messages.js';
import { METADATA_FORMAT } from '../../../../src/core/metadata/cluster-metadata.js';
import {
  decodeEntry,
  decodeSnapshot,
  encodeEntry,
  encodeSnapshot,
} from '../../../../src/core/metadata/metadata-codec.js';
import { appendEntry, EMPTY_LOG } from '../../../../src/core/metadata/metadata-log.js';
import { validateHello } from '../../../../src/node/identity/hello-validation.js';
import { controlCodec } from '../../../../src/rpc/wire/control-codec.js';
import { decodePeerFrame } from '../../../../src/rpc/wire/peer-frame.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';

/** Reads a fixture recorded from version 1 nodes; see test/unit/rpc/wire/wire-1/README.md. */
function linesOf(name: string): readonly string[] {
  const url = new URL(`./wire-1/${name}`, import.meta.url);
  return readFileSync(url, 'utf8').trimEnd().split('\n');
}

const [snapshot = ''] = linesOf('snapshot.ndjson');
const state = decodeSnapshot(utf8Encode(snapshot));

describe('a node with wire version 1', () => {
  it('sends a hello that this version can read, and so refuse', () => {
    const [hex = ''] = linesOf('hello.hex');
    const { hello } = decodePeerFrame(Buffer.from(hex, 'hex'), controlCodec);
    if (hello === undefined) throw new Error('the first frame is a hello');
    expect(hello).toMatchObject({ name: 'n1', boot: 1, wireMin: 1, wireMax: 1, format: 3 });
    expect(hello.clusterId).toBe(state.clusterId);
    const own = {
      ...{ ...hello, nodeId: '00000000000000a2', name: 'n2', format: METADATA_FORMAT },
      ...{ wireMin: WIRE_VERSION.min, wireMax: WIRE_VERSION.max },
    };
    const refusal = validateHello({ own, remote: hello, metadata: state, seen: undefined });
    expect(refusal?.reason).toBe('older-release');
  });

  it('has a log that replays to the same state and re-encodes to the same bytes', () => {
    const entries = linesOf('log.ndjson').map((line) => decodeEntry(utf8Encode(line)));
    expect(entries.reduce(appendEntry, EMPTY_LOG).state).toEqual(state);
    expect(entries.map((entry) => utf8Decode(encodeEntry(entry)))).toEqual(linesOf('log.ndjson'));
    expect(utf8Decode(encodeSnapshot(state))).toBe(snapshot);
  });

  it('has a snapshot with one finished join plan and one finished leave plan', () => {
    expect(state.members.map(({ name, state: is }) => `${name} ${is}`)).toEqual([
      'n1 normal',
      'n2 removed',
      'n3 normal',
      'n4 normal',
    ]);
    expect(state.ended?.map(({ end, changes }) => `${changes.join()} ${end}`)).toEqual([
      'n4 joins done',
      'n2 leaves done',
    ]);
  });
});
