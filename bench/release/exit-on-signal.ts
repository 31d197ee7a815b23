// A benchmark stops its nodes when it exits, but not when a signal kills it. They would then slow
// the next one, so this file is loaded first, for the benchmarks without a handler of their own.
for (const signal of ['SIGINT', 'SIGTERM'])
  process.on(signal, () => {
    if (process.listenerCount(signal) === 1) process.exit(130);
  });
