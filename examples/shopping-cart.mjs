// A shopping cart that several devices can edit at once without losing a change.
//
//   kv namespace create carts --mode siblings
//   KV_ENDPOINTS=127.0.0.1:7401 node examples/shopping-cart.mjs
//
// The cart is a set of changes, and siblings merge by union. A set of products would not do: the
// union would bring back a product that one device removed.
import { randomUUID } from 'node:crypto';
import { connect, mergeUnion } from 'kv';

/** Returns the additions that no removal names. */
function linesOf(values) {
  const changes = JSON.parse(mergeUnion(values));
  const removed = new Set(changes.map((change) => change.removes));
  return changes.filter((change) => 'product' in change && !removed.has(change.id));
}

function add(product) {
  // The id is fixed here, so applying the same edit twice adds the product once.
  const line = { id: randomUUID(), product };
  return (values) => mergeUnion(values, [line]);
}

function remove(product) {
  return (values) => {
    const lines = linesOf(values).filter((line) => line.product === product);
    return mergeUnion(
      values,
      lines.map(({ id }) => ({ removes: id })),
    );
  };
}

const kv = await connect({ namespace: 'carts' });
const key = `cart:${randomUUID()}`;

async function show(when) {
  const { values } = await kv.get(key);
  const products = linesOf(values).map(({ product }) => product);
  console.log(`${when}: ${products.sort().join(', ') || 'empty'} (${values.length} stored)`);
}

try {
  await kv.update(key, add('milk'));
  await kv.update(key, add('tea'));
  await show('at first');

  // A phone and a laptop read the same cart, and each writes without seeing the other's change.
  const phone = await kv.get(key);
  const laptop = await kv.get(key);
  await kv.put(key, add('bread')(phone.values), { context: phone.context });
  await kv.put(key, remove('milk')(laptop.values), { context: laptop.context });
  await show('after concurrent edits');

  await kv.update(key, add('jam'));
  await show('after the next edit');

  // Checking out deletes only what was read. A concurrent edit would survive it.
  await kv.update(key, () => null);
  await show('after checkout');
} finally {
  await kv.close();
}
