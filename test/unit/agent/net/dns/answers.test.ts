import test from 'ava';
import packet, { type DecodedPacket, type Packet, type RecordType } from 'dns-packet';
import {
  answerTo,
  encodeWithin,
  errorResponseTo,
  REFUSED,
  type ResolvableNames,
  udpBytesMax,
} from '#agent/net/dns/answers.ts';

const NAMES: ResolvableNames = {
  addressesOf: (name) =>
    new Map([
      ['web', ['10.0.1.1', '10.0.1.2', '10.0.1.3']],
      ['asleep', []],
      ['both', ['10.0.1.9', 'fd00::9']],
      ['tasks.web', ['10.0.1.1']],
    ]).get(name),
  nameOf: (address) =>
    new Map([
      ['10.0.1.2', 'web.2.backend'],
      ['fd00::9', 'both.backend'],
    ]).get(address),
  serversOf: (name, port) =>
    name !== 'web'
      ? undefined
      : ['http', '80'].includes(port)
        ? [1, 2].map((slot) => ({ name: `web.${slot}`, addresses: [`10.0.1.${slot}`], port: 80 }))
        : [],
};

function query(name: string, type: RecordType = 'A', more: Partial<Packet> = {}): DecodedPacket {
  const questions = [{ name, type }];
  return packet.decode(
    packet.encode({ type: 'query', id: 9, flags: packet.RECURSION_DESIRED, questions, ...more }),
  );
}

function answers(name: string, type: RecordType = 'A', turn = 0): string | undefined {
  const answer = answerTo(query(name, type), NAMES, turn);
  if (answer === undefined) return undefined;
  const { rcode, answers: found } = packet.decode(packet.encode(answer)) as DecodedPacket & { rcode: string };
  return [rcode, ...(found ?? []).map((one) => ('data' in one ? String(one.data) : ''))].join(' ');
}

test('address order: rotates from one answer to the next', (t) => {
  t.is(answers('web'), 'NOERROR 10.0.1.1 10.0.1.2 10.0.1.3');
  t.is(answers('web', 'A', 4), 'NOERROR 10.0.1.2 10.0.1.3 10.0.1.1');
});

test('names: compared without case, and returned as in the query', (t) => {
  const answer = answerTo(query('WeB'), NAMES, 0);
  t.is(answer?.answers?.[0]?.name, 'WeB');
  t.is(answer?.questions?.[0]?.name, 'WeB');
});

test('known name: without a matching address, the answer is empty and no error', (t) => {
  t.is(answers('web', 'AAAA'), 'NOERROR');
  t.is(answers('web', 'MX'), 'NOERROR');
  t.is(answers('asleep'), 'NOERROR');
});

test('record types: A has the IPv4 addresses, AAAA the IPv6 addresses', (t) => {
  t.is(answers('both'), 'NOERROR 10.0.1.9');
  t.is(answers('both', 'AAAA', 3), 'NOERROR fd00::9');
});

test('unknown name: forwarded, but tasks.NAME of an unknown service does not exist', (t) => {
  t.is(answers('nobody'), undefined);
  t.is(answers('tasks.nobody'), 'NXDOMAIN');
  t.is(answers('example.com'), undefined);
});

test('reverse lookup: answered for container addresses, forwarded for others', (t) => {
  t.is(answers('2.1.0.10.in-addr.arpa', 'PTR'), 'NOERROR web.2.backend');
  t.is(answers('8.8.8.8.in-addr.arpa', 'PTR'), undefined);
  const ip6 = `9${'.0'.repeat(27)}.0.0.D.F.ip6.arpa`;
  t.is(answers(ip6, 'PTR'), 'NOERROR both.backend');
  t.is(answers(ip6.replace('9', '8'), 'PTR'), undefined);
});

test('SRV: one record per task with the port, and the addresses of the tasks', (t) => {
  const found = answerTo(query('_http._tcp.web', 'SRV'), NAMES, 1);
  t.deepEqual(
    found?.answers?.map((one) => 'data' in one && one.data),
    [
      { priority: 0, weight: 0, port: 80, target: 'web.2' },
      { priority: 0, weight: 0, port: 80, target: 'web.1' },
    ],
  );
  t.deepEqual(
    found?.additionals?.map((one) => 'data' in one && one.data),
    ['10.0.1.2', '10.0.1.1'],
  );
  t.is(answers('_https._tcp.web', 'SRV'), 'NOERROR');
  t.is(answers('_80._tcp.web'), 'NOERROR', 'the name has no address');
  t.is(answers('_sip._udp.example.com', 'SRV'), undefined);
});

test('SRV: addresses are left out before records are truncated', (t) => {
  const servers = Array.from({ length: 9 }, (_, i) => ({
    name: `web.${i}`,
    addresses: ['10.0.1.9'],
    port: 80,
  }));
  const answer = answerTo(query('_80._tcp.w', 'SRV'), { ...NAMES, serversOf: () => servers }, 0) as Packet;
  const short = packet.decode(encodeWithin(answer, 512));
  t.false(short.flag_tc);
  t.is(short.answers?.length, 9);
  t.deepEqual(short.additionals, []);
});

test('unknown version of EDNS: the answer says that only version 0 is known', (t) => {
  const opt = {
    type: 'OPT',
    name: '.',
    udpPayloadSize: 1232,
    extendedRcode: 0,
    flags: 0,
    flag_do: false,
  } as const;
  const answer = answerTo(
    query('web', 'A', { additionals: [{ ...opt, ednsVersion: 1, options: [] }] }),
    NAMES,
    0,
  );
  t.like(answer?.additionals?.[0], { extendedRcode: 1, ednsVersion: 0 });
  t.deepEqual(answer?.answers, []);
});

test('names of other classes or without text: forwarded', (t) => {
  const chaos = query('web', 'TXT', { questions: [{ name: 'web', type: 'TXT', class: 'CH' }] });
  t.is(answerTo(chaos, NAMES, 0), undefined);
  const binary = packet.encode({ type: 'query', questions: [{ name: 'tasks.x', type: 'A' }] });
  binary[binary.length - 6] = 0xff;
  t.is(answerTo(packet.decode(binary), NAMES, 0), undefined);
});

test('long answer: truncated, marked and with as many addresses as fit', (t) => {
  const many = Array.from({ length: 60 }, (_, i) => `10.0.3.${i}`);
  const answer = answerTo(query('many'), { ...NAMES, addressesOf: () => many }, 0) as Packet;
  const short = packet.decode(encodeWithin(answer, 512));
  t.true(short.flag_tc);
  t.true((short.answers?.length ?? 0) >= 20);
  t.true(encodeWithin(answer, 512).length <= 512);
  const whole = packet.decode(encodeWithin(answer, 65_535));
  t.false(whole.flag_tc);
  t.is(whole.answers?.length, 60);
});

test('UDP size: the size that the client accepts, between 512 and 1232 bytes', (t) => {
  const offering = (udpPayloadSize: number): DecodedPacket =>
    query('web', 'A', {
      additionals: [
        {
          type: 'OPT',
          name: '.',
          udpPayloadSize,
          extendedRcode: 0,
          ednsVersion: 0,
          flags: 0,
          flag_do: false,
          options: [],
        },
      ],
    });
  t.is(udpBytesMax(query('web')), 512);
  t.is(udpBytesMax(offering(100)), 512);
  t.is(udpBytesMax(offering(1000)), 1000);
  t.is(udpBytesMax(offering(4096)), 1232);
  t.is(answerTo(offering(4096), NAMES, 0)?.additionals?.[0]?.type, 'OPT');
});

test('error response: has the id of the query; an incomplete header gets no response', (t) => {
  const query = packet.encode({ type: 'query', id: 77, questions: [{ name: 'a.b', type: 'A' }] });
  const failure = packet.decode(errorResponseTo(query, REFUSED) as Buffer) as DecodedPacket & {
    rcode: string;
  };
  t.is(failure.id, 77);
  t.is(failure.type, 'response');
  t.is(failure.rcode, 'REFUSED');
  t.is(errorResponseTo(query.subarray(0, 5), REFUSED), undefined);
});
