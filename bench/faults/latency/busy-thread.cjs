// Preloaded into a node. After SIGUSR2, it keeps the main thread as busy as BUSY_THREAD_FILE says.
const { readFileSync } = require('node:fs');

let timer;
process.on('SIGUSR2', () => {
  clearInterval(timer);
  const [work, amount] = readFileSync(process.env.BUSY_THREAD_FILE, 'utf8').split(' ');
  const kept = [];
  const spin = () => {
    for (
      const endNs = process.hrtime.bigint() + BigInt(amount * 1e6);
      process.hrtime.bigint() < endNs;
    )
      for (let i = 0; i < 1e5; i++);
  };
  // The objects live just long enough to reach the old generation.
  const allocate = () => {
    const objects = [];
    for (let i = 0; i < amount; i++) objects.push({ list: [i] });
    if (kept.push(objects) > 20) kept.shift();
  };
  if (work === 'spin') timer = setInterval(spin, 1);
  if (work === 'allocate') timer = setInterval(allocate, 10);
});
