// The bank's command line. docs/coding/modelling.md shows a session.
//
//   kv namespace create market --mode serial
//   node examples/bank/cli.mjs open ada
import { connect, KvError } from 'kv';
import { Bank, Refused } from './bank.mjs';

const report = (id, verb, isNew) =>
  console.log(isNew ? `${verb} ${id}` : `${id} was ${verb} before`);

const orderOf = (id, from, to, amount, fee = 0) => ({
  id,
  from,
  to,
  amount: Number(amount),
  fee: Number(fee),
});

/** The commands, by their usage. */
const COMMANDS = {
  async 'open NAME'(bank, [name]) {
    await bank.open(name);
  },
  async 'pay ID FROM TO CENTS [FEE] [BATCH]'(bank, args) {
    report(args[0], 'paid', await bank.pay({ ...orderOf(...args), batch: args[5] }));
  },
  async 'hold ID FROM TO CENTS [FEE] [SECONDS]'(bank, args) {
    const ttlMs = 1000 * Number(args[5] ?? 900);
    report(args[0], 'held', await bank.hold({ ...orderOf(...args), ttlMs }));
  },
  async 'capture ID'(bank, [id]) {
    report(id, 'captured', await bank.capture(id));
  },
  async 'undo BATCH'(bank, [batch]) {
    for (const id of await bank.batch(batch))
      try {
        report(id, 'undone', await bank.undo(id));
      } catch (error) {
        fail(error, `${id}: `);
      }
  },
  async 'statement NAME'(bank, [name]) {
    const { balance, held, entries } = await bank.statement(name);
    console.log(`balance ${balance}, held ${held}`);
    for (const { id, amount } of entries) console.log(`${String(amount).padStart(8)}  ${id}`);
  },
  async deliver(bank) {
    const print = ({ id, legs }) => console.log(`${id}: ${legs.flat().join(' ')}`);
    while ((await bank.deliver(print)) > 0);
  },
  async audit(bank) {
    const problems = await bank.audit();
    console.log(problems.join('\n') || 'the books are right');
    if (problems.length > 0) process.exitCode = 1;
  },
};

function fail(error, subject = '') {
  if (!(error instanceof Refused || error instanceof KvError)) throw error;
  const advice = error.outcome === 'unknown' ? '; repeat the same command' : '';
  console.error(`${subject}${error.message}${advice}`);
  process.exitCode = 1;
}

const [name, ...args] = process.argv.slice(2);
const usage = Object.keys(COMMANDS).find((one) => one.split(' ')[0] === name);
if (usage === undefined || args.length >= usage.split(' ').length) {
  console.error(['usage: cli.mjs', ...Object.keys(COMMANDS)].join('\n  '));
  process.exit(2);
}

try {
  await using kv = await connect({ namespace: 'market' });
  await COMMANDS[usage](new Bank(kv), args);
} catch (error) {
  fail(error);
}
