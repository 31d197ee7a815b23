// node program.mjs ENDPOINTS RELEASE: uses each feature with the installed library.
import assert from 'node:assert/strict';
import * as library from 'kv';

const [endpoints, release] = process.argv.slice(2);
const timeoutMs = 30_000;
const own = (name) => `${release}:${name}`;
const bytes = (text) => new TextEncoder().encode(text);

async function connected(options, use) {
  const kv = await library.connect(endpoints, { timeoutMs, ...options });
  await use(kv);
  await kv.close();
}

async function collect(items, map) {
  const all = [];
  for await (const item of items) all.push(map(item));
  return all;
}

/** What a program does with each feature. */
const USES = {
  async lww() {
    const env = library.systemEnv();
    const kv = new library.KvClient({
      endpoints: endpoints.split(',').map((one) => {
        const [host, port] = one.split(':');
        return { host, port: Number(port) };
      }),
      transport: new library.GrpcClientTransport(env),
      timeoutMs,
      ...env,
    });
    const newer = await kv.get(bytes(own('newer')));
    assert.equal(Buffer.from(newer.value).toString(), 'from this build');
    await kv.put(bytes(own('older')), bytes(`from ${release}`));

    const key = Uint8Array.of(0, 255, ...bytes(release));
    const value = bytes('coffee'.repeat(20_000));
    const { version } = await kv.put(key, value, { level: 'all', ttlMs: 3_600_000 });
    const read = await kv.get(key, { level: 'one' });
    assert.deepEqual([read.version, new Uint8Array(read.value)], [version, value]);
    assert.ok(read.expiresAtMs > Date.now());
    await kv.delete(key);
    assert.equal((await kv.exists(key)).found, false);
    await assert.rejects(kv.get(key, { namespace: 'none' }), { code: 'KV_NAMESPACE_UNKNOWN' });
    assert.equal((await kv.status()).nodes.length, 3);
    await kv.close();
  },

  connect: () =>
    connected({}, async (kv) => {
      const keys = ['a', 'b', 'c'].map(own);
      await kv.putMany(keys.map((key) => [key, key]));
      await kv.deleteMany(keys.slice(2));
      const texts = (await kv.getMany(keys)).map((one) => one.text());
      assert.deepEqual(texts, [keys[0], keys[1], undefined]);
    }),

  scans: () =>
    connected({}, async (kv) => {
      const keys = ['1', '2', '3'].map((name) => `{${release}}${name}`);
      await kv.putMany(keys.map((key) => [key, 'v']));
      const first = kv.scan({ tag: release, limit: 1 });
      assert.deepEqual(await collect(first, (one) => one.keyText()), keys.slice(0, 1));
      const rest = kv.scan({ tag: release, cursor: first.cursor });
      assert.deepEqual(await collect(rest, (one) => one.keyText()), keys.slice(1));
      const reversed = kv.scan({ tag: release, reverse: true });
      assert.deepEqual(await collect(reversed, (one) => one.keyText()), keys.toReversed());
    }),

  serial: () =>
    connected({ namespace: 'locks' }, async (kv) => {
      const { version } = await kv.put(own('owner'), 'ana', { ifAbsent: true });
      await kv.put(own('owner'), 'bob', { ifVersion: version });
      await assert.rejects(kv.delete(own('owner'), { ifValue: 'ana' }), {
        code: 'KV_CONDITION_FAILED',
      });
      const paid = `{${release}}paid`;
      await kv.add(paid, 25, { id: own('invoice') });
      assert.equal((await kv.add(paid, 25, { id: own('invoice') })).repeated, true);
      await kv.transaction(release, async (t) => t.add(paid, BigInt((await t.get(paid)).text())));
      assert.equal((await kv.get(paid)).text(), '50');
    }),

  transactions: () =>
    connected({ namespace: 'locks' }, async (kv) => {
      const [from, to] = ['from', 'to'].map(own);
      await kv.put(from, '30');
      await kv.transaction(async (t) => {
        const amount = BigInt((await t.get(from)).text());
        t.add(from, -amount);
        t.add(to, amount);
      });
      const texts = (await kv.getMany([from, to])).map((one) => one.text());
      assert.deepEqual(texts, ['0', '30']);
    }),

  siblings: () =>
    connected({ namespace: 'carts' }, async (kv) => {
      await kv.put(own('cart'), '["milk"]');
      await kv.put(own('cart'), '["tea"]');
      assert.equal((await kv.get(own('cart'))).values.length, 2);
      await kv.update(own('cart'), (carts) => library.mergeUnion(carts));
      assert.equal((await kv.get(own('cart'))).text(), '["milk","tea"]');
    }),

  feed: () =>
    connected({ namespace: 'fed' }, async (kv) => {
      const prefix = own('');
      const cursor = await kv.changes({ prefix }).ready();
      await kv.put(own('order'), 'milk');
      const changes = kv.changes({ prefix, cursor, follow: false });
      const seen = await collect(changes, (one) => `${one.keyText()} ${one.text()}`);
      assert.deepEqual(new Set(seen), new Set([`${own('order')} milk`]));
    }),

  'exact expiry': () =>
    connected({}, async (kv) => {
      const expiresAtMs = Date.now() + 3_600_000;
      await kv.put(own('exact'), 'v', { expiresAtMs });
      assert.equal((await kv.get(own('exact'))).expiresAtMs, expiresAtMs);
    }),

  // A client sends directly only once it knows the ring, so this makes many calls.
  'direct quorums': () =>
    connected({ direct: true }, async (kv) => {
      for (let i = 0; i < 50; i++) {
        await kv.put(own('direct'), String(i));
        assert.equal((await kv.get(own('direct'))).text(), String(i));
      }
    }),
};

for (const use of Object.values(USES)) await use();
console.log('passed');
