// Writes and reads at quorum until SIGTERM, and then reads every key. Any failure ends it with 1.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { setInterval } from 'node:timers/promises';
import { connect } from 'kv';

const KEYS = 1_000;
const read = (file) => readFileSync(`/root/.config/kv/certs/prod/${file}`);
const kv = await connect('kv-0.kv.storage.svc,kv-1.kv.storage.svc,kv-2.kv.storage.svc', {
  tls: { ca: read('ca.crt'), cert: read('users/admin.crt'), key: read('users/admin.key') },
  level: 'quorum',
  // A busy machine can stall all nodes at once. The test itself checks which nodes stop together.
  timeoutMs: 60_000,
});
const values = new Array(KEYS).fill(0);
const write = (key) => kv.put(`k${key}`, String((values[key] += 1)));
const check = async (key) => assert.equal((await kv.get(`k${key}`)).text(), String(values[key]));

let isStopping = false;
let rounds = 0;
process.on('SIGTERM', () => (isStopping = true));
await Promise.all([...values.keys()].map(write));
console.log('loaded');
for await (const _ of setInterval(250)) {
  if (isStopping) break;
  // The other half is written once, so only the volumes and the plans can preserve it.
  const key = rounds++ % (KEYS / 2);
  await Promise.all([write(key).then(() => check(key)), check(key + KEYS / 2)]);
}
await Promise.all([...values.keys()].map(check));
await kv.close();
console.log(`${3 * rounds + 2 * KEYS} calls succeeded`);
