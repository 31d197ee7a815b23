import { describe, expect, it, onTestFinished } from 'vitest';
import { bundledScript } from '../../support/processes/bundled-script.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';

const script = await bundledScript('test/e2e/tui/dashboard-process.ts');

function open(): TerminalSession {
  const session = new TerminalSession(`CI=true node "${script}"`);
  onTestFinished(() => session.end());
  return session;
}

/** Checks that the original screen, cursor, line wrapping, echo and line editing are restored. */
function expectAsItWas(session: TerminalSession, screen: string): void {
  expect(session.isAlternate).toBe(false);
  expect(screen).toMatch(/^before\n/);
  expect(session.output.lastIndexOf('\x1b[?25h')).toBeGreaterThan(
    session.output.lastIndexOf('\x1b[?25l'),
  );
  expect(session.output.lastIndexOf('\x1b[?7h')).toBeGreaterThan(
    session.output.lastIndexOf('\x1b[?7l'),
  );
  expect(screen).toMatch(/(^|\s)icanon/m);
  expect(screen).toMatch(/(^|\s)echo\s/m);
}

describe('a real terminal', { timeout: 120_000 }, () => {
  it('shows a failover, handles resizes and is restored after q', async () => {
    const session = open();
    await session.see('4 up, 1 down, 1 joining');
    expect(session.isAlternate).toBe(true);
    session.type('3');
    await session.see('view of n1');
    session.type('K');
    await session.see('view of n2');
    session.resize(120, 40);
    await session.see(/RTT +UP IN +VER/);
    session.resize(20, 5);
    await session.see('have 20x5');
    session.resize(80, 24);
    await session.see('view of n2');
    session.type('q');
    const screen = await session.see('END');
    expect(screen).toContain('left the dashboard\nexit=0');
    expectAsItWas(session, screen);
  });

  it('is restored when SIGTERM terminates the process', async () => {
    const session = open();
    await session.see('4 up, 1 down, 1 joining');
    session.type('T');
    const screen = await session.see('END');
    expect(screen).toContain('exit=143');
    expectAsItWas(session, screen);
  });

  it('is restored after a crash and shows the error on the main screen', async () => {
    const session = open();
    await session.see('4 up, 1 down, 1 joining');
    session.type('X');
    const screen = await session.see('END');
    expect(screen).toContain('Error: a defect, thrown on purpose');
    expect(screen).toContain('exit=1');
    expectAsItWas(session, screen);
  });
});
