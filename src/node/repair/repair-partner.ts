import { KvError } from '../../core/errors.js';
import type { RepairQuestion, RepairReply } from '../../core/repair/repair-messages.js';

/** A replica that takes part in a repair, the own node included. */
export interface RepairPartner {
  readonly name: string;
  /** Present when it can be asked for all that it holds of a range; here is the driver itself, and near is within the data centre. */
  readonly scans?: 'here' | 'near' | 'far' | undefined;
  /** @throws KvError */
  ask(question: RepairQuestion): Promise<RepairReply>;
}

/** The answer to a question. @throws KvError also for an answer of another kind */
export async function askFor<K extends RepairReply['kind']>(
  partner: RepairPartner,
  question: RepairQuestion,
  ...kinds: readonly K[]
): Promise<Extract<RepairReply, { kind: K }>> {
  const reply = await partner.ask(question);
  if (!kinds.some((kind) => kind === reply.kind))
    throw new KvError(
      'KV_UNREACHABLE',
      `${partner.name} answered ${reply.kind} where ${kinds.join(' or ')} belongs`,
    );
  // The kinds of a union tell its members apart.
  return reply as Extract<RepairReply, { kind: K }>;
}

/** A partner that says with what it refuses to take part at all, which is no reason for the others to stay unequal. */
export function notingRefusals(
  partner: RepairPartner,
  note: (refusal: KvError) => void,
): RepairPartner {
  const ask = async (question: RepairQuestion): Promise<RepairReply> => {
    try {
      return await partner.ask(question);
    } catch (error) {
      if (error instanceof KvError && isRefusal(error, question)) note(error);
      throw error;
    }
  };
  return { name: partner.name, scans: partner.scans, ask };
}

function isRefusal({ code }: KvError, { kind }: RepairQuestion): boolean {
  // Who is ready to begin is ready: later this only means a hash grid that is still being computed, which is worth waiting for.
  if (code === 'KV_NOT_READY') return kind === 'begin';
  return code === 'KV_STORE_FAILED' || code === 'KV_DISK_FULL';
}
