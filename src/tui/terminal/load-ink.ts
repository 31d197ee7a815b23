/**
 * Loads Ink with colours on, because it reads this variable once, on loading.
 *
 * Without colour, Ink would also drop bold and inverse text, which show the selection. The theme
 * leaves out the colours instead.
 */
const before = process.env['FORCE_COLOR'];

process.env['FORCE_COLOR'] = '1';
try {
  await import('ink');
} finally {
  if (before === undefined) delete process.env['FORCE_COLOR'];
  else process.env['FORCE_COLOR'] = before;
}
