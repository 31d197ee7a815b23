// The bank's command line. docs/coding/modelling.md shows a session.
//
//   kv namespace create wallet --mode serial
//   node examples/bank/cli.mjs open ada
import { connect, KvError } from 'kv';
import { Bank, Refused } from './bank.mjs';

/** Each command has its arguments, and returns the lines to print. */
const COMMANDS = {
  open: {
    usage: 'NAME [OVERDRAFT]',
    async run(bank, [name, overdraft = 0]) {
      const isNew = await bank.open(name, { overdraft: Number(overdraft) });
      return [isNew ? `opened ${name}` : `${name} is already open`];
    },
  },
  transfer: {
    usage: 'ID FROM TO CENTS',
    async run(bank, [id, from, to, amount]) {
      const isNew = await bank.transfer({ id, from, to, amount: Number(amount) });
      return [isNew ? `made ${id}` : `${id} was made before`];
    },
  },
  statement: {
    usage: 'NAME',
    async run(bank, [name]) {
      const lines = (await bank.statement(name)).map(
        ({ id, amount, other, balance }) =>
          `${id}: ${Math.abs(amount)} ${amount < 0 ? 'to' : 'from'} ${other}, balance ${balance}`,
      );
      return lines.length > 0 ? lines : [`${name} has no entries`];
    },
  },
  audit: {
    usage: '',
    async run(bank) {
      const { accounts, problems } = await bank.audit();
      if (problems.length > 0) process.exitCode = 1;
      return [...problems, `accounts: ${accounts}, problems: ${problems.length}`];
    },
  },
};

const [name, ...args] = process.argv.slice(2);
const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
if (command === undefined || args.length > (command.usage.match(/\S+/g)?.length ?? 0)) {
  const usages = Object.entries(COMMANDS).map(([one, { usage }]) => `${one} ${usage}`.trim());
  console.error(`usage: cli.mjs ${usages.join(' | ')}`);
  process.exit(2);
}

let kv;
try {
  kv = await connect({ namespace: 'wallet' });
  console.log((await command.run(new Bank(kv), args)).join('\n'));
} catch (error) {
  if (!(error instanceof Refused || error instanceof KvError)) throw error;
  const advice = error.outcome === 'unknown' ? '; repeat the same command' : '';
  console.error(`${error.message}${advice}`);
  process.exitCode = 1;
} finally {
  await kv?.close();
}
