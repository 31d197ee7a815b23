/**
 * Loads React's production build, as the dashboard's bundle does. The development build records a
 * stack and a measurement for each element.
 */
const before = process.env['NODE_ENV'];
process.env['NODE_ENV'] = 'production';
try {
  await import('react/jsx-runtime');
  await import('../../src/tui/terminal/load-ink.js');
} finally {
  process.env['NODE_ENV'] = before;
}

export {};
