import dgram from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import net from 'node:net';
import packet, { type StringAnswer } from 'dns-packet';

/* The verbs of a probe for outside host names. */

/** Answers queries at port 53 of an address from these records, by UDP and TCP. */
export async function serveDns(host: string, records: readonly StringAnswer[]): Promise<void> {
  const chainOf = (name: string, type: string): StringAnswer[] =>
    records
      .filter((record) => record.name === name.toLowerCase() && [type, 'CNAME'].includes(record.type))
      .flatMap((record) => [record, ...(record.type === 'CNAME' ? chainOf(record.data, type) : [])]);
  const respond = ({ id, questions = [] }: packet.DecodedPacket): packet.Packet => ({
    ...{ id, questions, type: 'response', flags: packet.RECURSION_AVAILABLE },
    answers: questions.flatMap(({ name, type }) => chainOf(name, type)),
  });
  const udp = dgram.createSocket('udp4', (query, from) =>
    udp.send(packet.encode(respond(packet.decode(query))), from.port, from.address),
  );
  const tcp = net.createServer((client) =>
    client
      .on('data', (query: Buffer) =>
        client.write(packet.streamEncode(respond(packet.decode(query.subarray(2))))),
      )
      .on('error', () => client.destroy()),
  );
  await Promise.all([once(udp.bind(53, host), 'listening'), once(tcp.listen(53, host), 'listening')]);
}

export function resolveAt(server: string, name: string, type: 'A' | 'AAAA'): Promise<string[]> {
  const resolver = new Resolver();
  resolver.setServers([server]);
  return type === 'A' ? resolver.resolve4(name) : resolver.resolve6(name);
}
