import { describe, expect, it } from 'vitest';
import { devHint, nodesHint } from '../../../../src/cli/dev/dev-hint.js';
import { devDir, type DevState } from '../../../../src/host/dev-state.js';

const typical = devDir(undefined, process.env);

function stateOf(dir: string): DevState {
  const node = { state: 'running', listen: '127.0.0.1:7402', peer: '', http: '' } as const;
  const nodes = [
    { ...node, name: 'n1', pid: undefined, listen: '127.0.0.1:7401' },
    { ...node, name: 'n2', pid: 2 },
  ];
  return { version: 1, dir, pid: 1, mode: 'background', nodes };
}

describe('a suggested command for a local cluster', () => {
  it('needs no flags for the default directory', () => {
    expect(devHint(typical, 'kv dev start n2')).toBe('kv dev start n2');
    expect(nodesHint(stateOf(typical), 'kv status')).toBe('kv status');
  });

  it('includes any other directory, quoted for the shell', () => {
    expect(devHint('/tmp/a', 'npx kv dev start n2')).toBe('npx kv dev start --dir /tmp/a n2');
    expect(devHint("/tmp/it's $& mine", 'kv dev up')).toBe(
      String.raw`kv dev up --dir '/tmp/it'\''s $& mine'`,
    );
  });

  it('includes the endpoint of a running node for any other directory', () => {
    expect(nodesHint(stateOf('/tmp/a'), 'kv status')).toBe('kv status -e 127.0.0.1:7402');
  });
});
