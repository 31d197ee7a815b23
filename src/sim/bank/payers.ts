import type { ScanEntry } from '../../client/scan-entry.js';
import { isAvailable, type FEATURES } from '../../core/features.js';
import type { Random } from '../../env/random.js';
import type { ModeClient, ModeParts } from '../run/mode-workload.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { keepsIds } from '../serial/serial-workload.js';
import { pick } from '../workload/key-space.js';
import { BY_CONDITION, BY_FUNCTION, REVERSED, type Payment } from './payments.js';
import { outcomeOf, type Teller } from './teller.js';
import {
  ACCOUNTS,
  CUSTOMERS,
  FEES,
  FLAG,
  HOLDS,
  MERCHANT,
  OUTBOX,
  SHOP,
  type Terms,
  type Test,
  type Transfer,
  type Write,
} from './transfer.js';

/** The kinds of business that real ledgers have. */
export const SHAPES = ['sale', 'flag', 'order', 'hot keys', 'hold'] as const;
export type Shape = (typeof SHAPES)[number];

const PAYMENTS = [BY_CONDITION, REVERSED, BY_FUNCTION];
const OPENING_BALANCE = 100;
const HOLDS_MAX = 4;
const HOLD_MAX_MS = 1_500;
const IS_OPEN: Test = { kind: 'value', key: FLAG, value: 'open' };

/** The programs that write to the bank. */
export class Payers {
  readonly #parts: ModeParts;
  readonly #teller: Teller;
  readonly #random: Random;
  #names = 0;

  constructor(parts: ModeParts, teller: Teller, random: Random) {
    this.#parts = parts;
    this.#teller = teller;
    this.#random = random;
  }

  /** Gives each account some money, and opens the shop. That also shows that none is locked. */
  async fund(caller: ModeClient): Promise<boolean> {
    const total = OPENING_BALANCE * (ACCOUNTS.length - 1);
    const adds = ACCOUNTS.map((key) => add(key, key === MERCHANT ? -total : OPENING_BALANCE));
    const writes = [...adds, { kind: 'put', key: FLAG, value: 'open' } as const];
    return await this.#pay(caller, { tests: [], writes }, { payment: BY_CONDITION });
  }

  async trade(caller: ModeClient, shape: Shape, other: ModeClient): Promise<void> {
    const isNew = this.has('rangesAndAppends');
    if (shape === 'hot keys') await this.#moveHot(caller);
    else if (shape === 'hold' && isNew) await this.#hold(caller);
    else if (shape === 'order' && isNew && this.#chance(0.4)) await this.#announce(caller);
    else if (shape === 'flag' && this.#chance(0.1)) await this.#switchFlag(caller);
    else {
      const terms = this.#chooseSale(shape === 'order' && !isNew ? 'sale' : shape);
      const payment = pick(this.#chance(0.3) ? PAYMENTS : [BY_CONDITION, REVERSED], this.#random);
      if (terms.id !== undefined && this.#chance(0.3))
        await this.transferTwice(caller, other, terms);
      else await this.#pay(caller, terms, { payment });
    }
  }

  async transfer(caller: ModeClient): Promise<void> {
    await this.#pay(caller, this.#chooseTransfer());
  }

  /** A second client repeats an id, at once or afterwards, in its own way and sometimes with other keys. */
  async transferTwice(
    caller: ModeClient,
    other: ModeClient,
    terms = this.#chooseTransfer(this.#name('id')),
  ): Promise<void> {
    const random = this.#random;
    const first = this.#open(terms);
    // Until an upgrade is finished, an id holds only for exact repeats.
    const isAnyWay = this.has('namespaceIds');
    const payments = isAnyWay ? PAYMENTS : [pick(PAYMENTS, random)];
    const second =
      isAnyWay && this.#chance(0.3) ? this.#open(this.#chooseTransfer(terms.id)) : first;
    const pay = (by: ModeClient, transfer: Transfer, twin: Transfer) =>
      this.#teller.pay(by, { transfer, twin, payment: pick(payments, random) });
    const paying = pay(caller, first, second);
    if (this.#chance(0.5)) await paying;
    const ends = await Promise.all([paying, pay(other, second, first)]);
    if (second === first) first.outcome = outcomeOf(ends);
    else
      for (const [at, transfer] of [first, second].entries())
        transfer.outcome = ends[at] === 'repeated' ? 'not_applied' : outcomeOf([ends[at]!]);
  }

  /** Two clients race for a seat, which is then freed, so that a late copy of the loser's commit could apply. */
  async book(caller: ModeClient, other: ModeClient): Promise<void> {
    const key = this.#name('seat');
    const book = (one: ModeClient) => {
      const writes = [{ kind: 'put', key, value: one.name }] as const;
      const terms = { tests: [{ kind: 'absent', key }] as const, writes, id: this.#name('id') };
      const tag = pick([key, `${key}-ticket`], this.#random);
      return this.#pay(one, terms, { tag, payment: BY_FUNCTION });
    };
    await Promise.all([book(caller), book(other)]);
    await this.#pay(caller, { tests: [], writes: [{ kind: 'delete', key }] }, { tag: key });
  }

  has(feature: keyof typeof FEATURES): boolean {
    return isAvailable(this.#parts.world.cluster.settings, feature);
  }

  /** A customer pays the shop and a fee, or the shop pays out. Either busy account may come first. */
  #chooseSale(shape: Shape): Terms {
    const customer = pick(CUSTOMERS, this.#random);
    const isPayout = this.#chance(0.25);
    const [from, to] = isPayout ? [SHOP, customer] : [customer, SHOP];
    const amount = this.#upTo(isPayout ? 150 : 20);
    const tests: Test[] = [covers(from, amount + 1)];
    const writes: Write[] = [add(from, -amount - 1), add(to, amount), add(FEES, 1)];
    if (this.#chance(0.15)) tests.unshift(covers(FEES, 0));
    if (shape === 'flag') tests.push(IS_OPEN);
    if (shape === 'order') writes.push(append(`{${customer}}:statement:`), append(OUTBOX));
    const hasId = keepsIds(this.#parts) && this.#chance(shape === 'order' ? 0.8 : 0.2);
    return { tests, writes, id: hasId ? this.#name('id') : undefined };
  }

  /** Appends to the outbox, alone or with a transfer, so that its appends have many deciders. */
  async #announce(caller: ModeClient): Promise<void> {
    const { tests, writes } = this.#chance(0.5)
      ? this.#chooseTransfer()
      : { tests: [], writes: [] };
    await this.#pay(caller, { tests, writes: [...writes, append(OUTBOX)] });
  }

  async #switchFlag(caller: ModeClient): Promise<void> {
    for (const value of ['closed', 'open']) {
      const writes = [{ kind: 'put', key: FLAG, value }] as const;
      await this.#pay(caller, { tests: [], writes }, { tag: pick([FLAG, SHOP], this.#random) });
    }
  }

  async #moveHot(caller: ModeClient): Promise<void> {
    const [from, to] = this.#chance(0.5) ? [FEES, SHOP] : [SHOP, FEES];
    const terms = { tests: [covers(from, 1), covers(to, 0)], writes: [add(from, -1), add(to, 1)] };
    await this.#pay(caller, terms, { tag: to, payment: BY_FUNCTION });
  }

  /** Releases the first hold of an account. Or it places one, or charges a fee, unless their number has grown. */
  async #hold(caller: ModeClient): Promise<void> {
    const [tag, prefix] = pick(HOLDS, this.#random);
    let seen: readonly ScanEntry[] = [];
    await this.#teller.attempt('scan of holds', async () => {
      seen = await Array.fromAsync(caller.client.scan({ prefix, namespace: NAMESPACE }));
    });
    const first = seen.at(0)?.expiresAtMs === undefined ? seen.at(0)?.keyText() : undefined;
    if (first !== undefined && this.#chance(seen.length / HOLDS_MAX)) {
      const tests = [{ kind: 'first', key: prefix, first }] as const;
      await this.#pay(caller, { tests, writes: [{ kind: 'delete', key: first }] }, { tag });
      return;
    }
    const hasRoom = {
      kind: 'fewer',
      key: prefix,
      than: Math.min(seen.length + 1, HOLDS_MAX),
    } as const;
    const key = this.#name(`${prefix}${this.#upTo(9)}`);
    const expiry = this.#chance(0.5) && { ttlMs: this.#upTo(HOLD_MAX_MS) };
    const hold: Write = { kind: 'put', key, value: 'held', ...expiry };
    const fee = [add(MERCHANT, -1), add(FEES, 1)];
    // A fee alone writes nothing into the range, so only the range's lock holds up a new hold.
    const writes = pick([[hold], [hold], [hold, ...fee], fee, fee], this.#random);
    const tests = expiry && writes !== fee && this.#chance(0.5) ? [] : [hasRoom];
    await this.#pay(caller, { tests, writes }, { tag: writes === fee ? FEES : tag });
  }

  #chooseTransfer(id?: string): Terms {
    const customer = pick(CUSTOMERS, this.#random);
    const others = CUSTOMERS.filter((one) => one !== customer);
    const other = this.#chance(0.5) ? MERCHANT : pick(others, this.#random);
    const [from, to] = this.#chance(0.5) ? [customer, other] : [other, customer];
    const amount = this.#upTo(from === MERCHANT ? 1_000 : 300);
    const tests = from === MERCHANT ? [] : [covers(from, amount)];
    return { tests, writes: [add(from, -amount), add(to, amount)], id };
  }

  /** Returns whether it has applied. */
  async #pay(caller: ModeClient, terms: Terms, way: { tag?: string; payment?: Payment } = {}) {
    const { tag, payment = pick(PAYMENTS, this.#random) } = way;
    const end = await this.#teller.pay(caller, { transfer: this.#open(terms, tag), payment });
    return end === 'applied';
  }

  /** Without a tag, the marker is in the partition of a customer whom the transfer concerns, or of the outbox. */
  #open(terms: Terms, tag = terms.writes.find(({ key }) => CUSTOMERS.includes(key))?.key) {
    return this.#teller.open(tag ?? 'outbox', terms);
  }

  #name(prefix: string): string {
    return `${prefix}-${++this.#names}`;
  }

  #chance(share: number): boolean {
    return this.#random.nextFloat() < share;
  }

  #upTo(max: number): number {
    return 1 + (this.#random.nextU32() % max);
  }
}

function add(key: string, amount: number): Write {
  return { kind: 'add', key, amount };
}

function covers(key: string, amount: number): Test {
  return { kind: 'covers', key, amount };
}

/** The teller makes the transfer's marker its value. */
function append(prefix: string): Write {
  return { kind: 'append', key: prefix, value: '' };
}
