import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Stage } from '../../support/processes/stage.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';
import { endLocalCluster, gone, processesOf, recordedState } from './local-cluster.js';

let stage: Stage;
let dir: string;

beforeAll(() => {
  stage = new Stage();
  dir = join(stage.dir, 'dev');
});

afterAll(async () => {
  await endLocalCluster(dir);
  await stage.clear();
});

describe('kv dev on a terminal', () => {
  it('shows a killed node as suspect, down and up again, then restores the terminal', async () => {
    const session = new TerminalSession(`node bin/run.js dev --dir ${dir}`);
    try {
      await session.see(/HEALTHY.*\n[^]*3 nodes: 3 up/);
      expect(session.isAlternate).toBe(true);
      session.type('3');
      await session.see('[3Gossip]');
      const pids = processesOf(recordedState(dir));

      await stage.command(['dev', 'kill', 'n2', '--dir', dir]);
      await session.see(/\? n2 +suspect/);
      await session.see(/x n2 +down/);
      await stage.command(['dev', 'start', 'n2', '--dir', dir]);
      await session.see(/ n2 +up/);
      const again = processesOf(recordedState(dir));

      await session.see('q stop cluster');
      session.type('q');
      const screen = await session.see('END');
      expect(session.isAlternate).toBe(false);
      expect(screen).toContain('before');
      expect(screen).toContain('exit=0');
      expect(session.output.slice(session.output.lastIndexOf('exit='))).toMatch(/(?<!-)\becho\b/);
      await gone([...pids, ...again]);
    } finally {
      session.end();
    }
  }, 120_000);

  it('opens the dashboard on a cluster that is already running, and leaves it running', async () => {
    expect((await stage.command(['dev', 'up', '-n', '1', '--dir', dir, '--fresh'])).code).toBe(0);
    const session = new TerminalSession(`node bin/run.js dev --dir ${dir}`);
    try {
      await session.see(/HEALTHY.*\n[^]*1 nodes?: 1 up[^]*q quit/);
      session.type('q');
      const screen = await session.see('END');
      expect(screen).toContain('the local cluster is still running');
      expect(screen).toContain('npx kv help dev down');
      expect(screen).toContain('exit=0');
      const status = await stage.command(['dev', 'status', '--dir', dir]);
      expect(status.stdout).toMatch(/^n1 +running /m);
      await stage.command(['dev', 'down', '--dir', dir]);
    } finally {
      session.end();
    }
  }, 120_000);
});
