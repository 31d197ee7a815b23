/**
 * Loads Ink with the environment that suits a terminal. Ink reads these variables once, on loading.
 *
 * In CI, Ink would draw only the last frame. Without colour, it would also drop bold and inverse
 * text, which show the selection; the theme leaves out the colours instead.
 */
const wanted = { CI: 'false', CONTINUOUS_INTEGRATION: 'false', FORCE_COLOR: '1' };
const before = Object.keys(wanted).map((name) => [name, process.env[name]] as const);

Object.assign(process.env, wanted);
try {
  await import('ink');
} finally {
  for (const [name, value] of before) {
    if (value === undefined) Reflect.deleteProperty(process.env, name);
    else process.env[name] = value;
  }
}
