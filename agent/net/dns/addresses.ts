import packet from 'dns-packet';
import { hasRoomForCounts } from './message.ts';

export interface AnsweredAddresses {
  /** The name of the question, in lower case. */
  readonly name: string;
  readonly records: readonly { readonly address: string; readonly ttlS: number }[];
}

/** A TTL with the highest bit set means 0 (RFC 2181, 8). */
const TTL_S_MAX = 2 ** 31 - 1;

/** Returns the addresses that a response gives for its question, also through CNAME records; undefined if it is malformed. */
export function addressesIn(response: Buffer): AnsweredAddresses | undefined {
  const { questions: [question] = [], answers = [] } = decode(response) ?? {};
  if (question === undefined) return undefined;
  const byOwner = Map.groupBy(answers, ({ name }) => name.toLowerCase());
  const names = new Set([question.name.toLowerCase()]);
  const records = [];
  // The loop also visits the names that it adds.
  for (const name of names)
    for (const record of byOwner.get(name) ?? []) {
      if (record.type === 'CNAME') names.add(record.data.toLowerCase());
      if (record.type !== 'A' && record.type !== 'AAAA') continue;
      const { data: address, ttl = 0 } = record;
      records.push({ address, ttlS: ttl > TTL_S_MAX ? 0 : ttl });
    }
  return { name: question.name.toLowerCase(), records };
}

function decode(message: Buffer): packet.DecodedPacket | undefined {
  try {
    return hasRoomForCounts(message) ? packet.decode(message) : undefined;
  } catch {
    return undefined;
  }
}
