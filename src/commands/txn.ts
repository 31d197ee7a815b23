import { ClientCommand } from '../cli/client-command.js';
import { durationFlag, KEY_FLAGS, LEVEL_FLAGS } from '../cli/flags.js';
import { idFacts } from '../cli/keys/id-facts.js';
import { operationOptions, runOnKeys, writeId } from '../cli/keys/key-operations.js';
import { parseKey } from '../cli/keys/keys.js';
import { ID_FLAG, parseTransaction, TRANSACTION_FLAGS } from '../cli/keys/mode-flags.js';
import { renderTransaction } from '../cli/keys/render-written.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { writeWarnings } from '../cli/output/results.js';
import { transactionOf } from '../client/input/transaction-input.js';
import { firstKeyOf } from '../core/transaction.js';
import { formatVersion } from '../core/version/version.js';
import { encodeKey } from '../host/key-encoding.js';

/** Runs one transaction given as flags. */
export default class Txn extends ClientCommand {
  static override readonly summary = 'check and write several keys atomically';

  static override readonly description = `Applies all writes if all conditions hold, and otherwise none. The namespace must be in serial mode. Keys with the same {hash tag} are faster. Conditions and writes can be repeated. For a key that contains =, use --key-encoding hex.

--append adds a suffix to its prefix, and prints the key. Appends never conflict, and a scan that continues after the last key that it saw misses none.

Exits with 4 if a condition does not hold, and shows the key's value and version. On a missing key, only --if-absent holds.

Exits with 76 if the outcome is unknown. Repeat the command with the --id that the error shows, so that it applies only once. An id also remembers a failed condition, so use a new id for a new try.`;

  static override readonly examples = [
    "<%= config.bin %> <%= command.id %> -n accounts --if '{bob}:balance>=100' --add '{bob}:balance=-100' --add '{eve}:balance=100'",
    "<%= config.bin %> <%= command.id %> -n accounts --id open-eve --if-absent eve --put eve=active --put '{eve}:balance=0'",
    "<%= config.bin %> <%= command.id %> -n orders --put order:7=paid --append '{outbox}:=order 7 was paid'",
  ];

  static override readonly flags = {
    ...LEVEL_FLAGS,
    ...NAMESPACE_FLAG,
    ...KEY_FLAGS,
    ...TRANSACTION_FLAGS,
    ...ID_FLAG,
    ttl: durationFlag({ summary: 'time to live of every key that is put, appended or added to' }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, raw } = await this.parse(Txn);
    const encoding = flags['key-encoding'];
    const parsed = parseTransaction(flags, encoding);
    const ranges = (flags['if-empty'] ?? []).map(
      (text) => ({ kind: 'range', prefix: parseKey(text, encoding), entries: [] }) as const,
    );
    const transaction = { ...parsed, conditions: [...parsed.conditions, ...ranges] };
    const isCheck = transaction.writes.length === 0;
    const id = isCheck && flags.id === undefined ? undefined : writeId(flags.id);
    const options = { ...operationOptions(flags), ttlMs: flags.ttl, id: id?.text };
    const items = await runOnKeys(this, {
      kind: 'txn',
      keys: [firstKeyOf(transactionOf(transaction))],
      flags,
      raw,
      id,
      run: (client) => client.transact(transaction, options),
    });
    const { result } = items[0]!;
    const { acks, coordinator, tookMs, trace } = result;
    const sums = [...(result.sums ?? [])];
    const appended = [...(result.appended ?? [])];
    const writes = transaction.writes.map(({ kind, key }) => ({
      kind,
      key: kind === 'append' ? (appended.shift()?.key ?? key) : key,
      sum: kind === 'add' ? sums.shift() : undefined,
    }));
    await this.print({
      result: {
        items: writes.map(({ kind, key, sum }) => {
          const named = encodeKey(key, encoding);
          return { key: named.text, encoding: named.encoding, kind, value: sum?.toString() };
        }),
        version: isCheck ? undefined : formatVersion(result.version),
        acks,
        coordinator,
        tookMs,
        trace,
        ...idFacts(id, result),
      },
      warnings: writeWarnings([result]),
      text: (renderOptions) =>
        flags.quiet ? '' : renderTransaction(writes, result, renderOptions),
    });
  }
}
