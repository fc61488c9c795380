/*
 * A process in a network namespace that serves HTTP and UDP, sends requests and generates load. It is controlled by
 * IPC. The topology has one for each container and host.
 */
import dgram from 'node:dgram';
import http from 'node:http';
import net from 'node:net';
import packet from 'dns-packet';
import * as echo from './echo.ts';
import * as names from './names.ts';

export interface LoadReport {
  readonly answered: number;
  readonly failed: readonly string[];
  /** Number of answers by server. */
  readonly by: Readonly<Record<string, number>>;
}

/** Time limit for expected answers; tests that expect none use a shorter one. */
const ANSWER_MS_MAX = 60_000;

const verbs = {
  serve,
  listenAt,
  ask,
  askAgain,
  askUdp,
  askDns,
  startLoad,
  stopLoad,
  flood,
  reset,
  ...echo,
  ...names,
};
export type ProbeCalls = typeof verbs;

let server: http.Server | undefined;
let udp: readonly dgram.Socket[] = [];

/** Answers `name client-address` at this port, by HTTP and UDP. An HTTP answer to `/COUNT` repeats it. */
async function serve(name: string, port: number): Promise<void> {
  server = http.createServer((request, response) => {
    const answer = `${name} ${(request.socket.remoteAddress ?? '').replace('::ffff:', '')}`;
    response.end(answer.repeat(Number(request.url?.slice(1)) || 1));
  });
  server.keepAliveTimeout = 75_000;
  await new Promise<void>((resolve) => server?.listen({ port, host: '::', backlog: 4_096 }, resolve));
  udp = [dgram.createSocket('udp4'), dgram.createSocket({ type: 'udp6', ipv6Only: true })];
  await Promise.all(udp.map((socket) => answerUdp(socket, name, port)));
}

/** Accepts TCP connections at one address only. */
async function listenAt(host: string, port: number): Promise<void> {
  await answerUdp(dgram.createSocket('udp4'), host, port, host);
  await new Promise<void>((resolve) =>
    http
      .createServer(({ socket }, response) => response.end(`${host} ${socket.remoteAddress}`))
      .listen({ host, port }, resolve),
  );
}

async function answerUdp(socket: dgram.Socket, name: string, port: number, host?: string): Promise<void> {
  socket.on('message', (_, from) => socket.send(`${name} ${from.address}`, from.port, from.address));
  await new Promise<void>((resolve) => {
    // A namespace may be without IPv6.
    socket.once('error', () => resolve());
    socket.bind(port, host, resolve);
  });
}

/** Stops serving: closes open connections normally, or resets them. */
async function reset(how: 'politely' | 'at once'): Promise<void> {
  for (const socket of udp) socket.close();
  udp = [];
  if (how === 'at once') server?.closeAllConnections();
  await new Promise<void>((resolve) => (server === undefined ? resolve() : server.close(() => resolve())));
  server = undefined;
}

interface AskOpts {
  readonly localPort?: number;
  readonly localAddress?: string;
  readonly timeoutMs?: number;
  readonly path?: string;
}

/** Returns the answer, or the error's code. */
function ask(host: string, port: number, opts: AskOpts = {}): Promise<string> {
  return new Promise((resolve) => {
    const request = http.get(
      {
        ...{ host, port, path: opts.path ?? '/', agent: false, localAddress: opts.localAddress },
        ...{ timeout: opts.timeoutMs ?? ANSWER_MS_MAX, ...localPort(opts) },
      },
      (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('end', () => resolve(Buffer.concat(chunks).toString()));
      },
    );
    request.on('timeout', () => request.destroy(Object.assign(new Error('silence'), { code: 'silence' })));
    request.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}

const lasting = new http.Agent({ keepAlive: true, maxSockets: 1, timeout: ANSWER_MS_MAX });

/** Returns the client's port: the same one as long as the connection that the first call opened exists. */
function askAgain(host: string, port: number): Promise<number | string> {
  return new Promise((resolve) => {
    const request = http.get({ host, port, agent: lasting }, (response) => {
      const { localPort: own = 0 } = response.socket;
      response.resume().on('end', () => resolve(own));
    });
    request.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}

function localPort(opts: AskOpts): { localPort?: number } {
  return opts.localPort === undefined ? {} : { localPort: opts.localPort };
}

/** Below the ports that the kernel assigns (ip_local_port_range begins at 32768). */
const UDP_PORTS = { first: 20_000, count: 12_000 };
let udpPortsUsed = 0;

/** The kernel draws ports at random. One that it draws again continues the old flow, and is not balanced again. */
function freshUdpPort(): number {
  return UDP_PORTS.first + (udpPortsUsed++ % UDP_PORTS.count);
}

/** The answer to one datagram, from a fresh port unless one is named. */
function askUdp(
  host: string,
  port: number,
  timeoutMs = ANSWER_MS_MAX,
  from = freshUdpPort(),
): Promise<string> {
  return new Promise((resolve) => {
    const socket = dgram.createSocket(net.isIPv6(host) ? 'udp6' : 'udp4');
    const finish = (answer: string): void => {
      clearTimeout(timer);
      socket.close();
      resolve(answer);
    };
    const timer = setTimeout(() => finish('silence'), timeoutMs);
    socket.on('message', (answer) => finish(answer.toString()));
    socket.on('error', (error: NodeJS.ErrnoException) => finish(error.code ?? error.message));
    socket.bind(from, () => socket.connect(port, host, () => socket.send('?')));
  });
}

/** Sorted addresses or names, or the failure's name, that the resolver at 127.0.0.11 gives. */
function askDns(
  name: string,
  type: 'A' | 'AAAA' | 'PTR',
  transport: 'udp' | 'tcp',
  { timeoutMs = ANSWER_MS_MAX }: Pick<AskOpts, 'timeoutMs'> = {},
): Promise<string> {
  const query = packet.encode({
    type: 'query',
    id: 7,
    flags: packet.RECURSION_DESIRED,
    questions: [{ type, name }],
  });
  const shown = (answer: Buffer): string => {
    const { rcode, answers } = packet.decode(answer) as packet.DecodedPacket & { rcode: string };
    const data = (answers ?? []).map((one) => ('data' in one ? String(one.data) : '')).sort();
    return rcode === 'NOERROR' ? data.join() : rcode;
  };
  return new Promise((resolve) => {
    const fail = (error: Error & { code?: string }): void => resolve(error.code ?? error.message);
    if (transport === 'tcp') {
      const socket = net.connect(53, '127.0.0.11', () => {
        socket.write(Buffer.concat([Buffer.from([query.length >> 8, query.length & 255]), query]));
      });
      socket.setTimeout(timeoutMs, () => fail(new Error('silence')));
      socket.on('error', fail);
      socket.on('data', (chunk: Buffer) => {
        resolve(shown(chunk.subarray(2)));
        socket.destroy();
      });
      return;
    }
    const socket = dgram.createSocket('udp4');
    // A firewall that is being reloaded may drop the datagram.
    setTimeout(() => fail(new Error('silence')), timeoutMs).unref();
    socket.on('error', fail);
    socket.on('message', (answer) => {
      resolve(shown(answer));
      socket.close();
    });
    socket.connect(53, '127.0.0.11', () => socket.send(query));
  });
}

interface Load {
  stopAt: number;
  done: Promise<LoadReport>;
}

let loading: Load | undefined;

/** Sends requests from several clients, each over a new connection, until stopped. */
function startLoad(host: string, port: number, clients: number): void {
  let answerCount = 0;
  const failed: string[] = [];
  const by: Record<string, number> = {};
  const client = async (load: Load): Promise<void> => {
    while (answerCount < load.stopAt) {
      const answer = await ask(host, port);
      const [name, ...rest] = answer.split(' ');
      if (rest.length === 0) failed.push(answer);
      else by[name as string] = (by[name as string] ?? 0) + 1;
      answerCount++;
      // Limits the rate: the machine is shared.
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  };
  loading = {
    stopAt: Number.POSITIVE_INFINITY,
    done: Promise.resolve({ answered: answerCount, failed, by }),
  };
  const all = Array.from({ length: clients }, () => client(loading as Load));
  loading.done = Promise.all(all).then(() => ({ answered: answerCount, failed, by }));
}

/** Stops the load after at least this many answers. */
async function stopLoad(atLeast = 0): Promise<LoadReport> {
  if (loading === undefined) throw new Error('there is no load');
  loading.stopAt = atLeast;
  return await loading.done;
}

/** Sends datagrams from the port `from` as fast as possible, until the process ends. */
function flood(host: string, port: number, from: number): void {
  const socket = dgram.createSocket('udp4');
  const send = (): void => {
    for (let i = 0; i < 100; i++) socket.send('?');
    setImmediate(send);
  };
  socket.bind(from, () => socket.connect(port, host, send));
}

interface Call {
  readonly id: number;
  readonly verb: keyof ProbeCalls;
  readonly args: readonly unknown[];
}

process.on('message', (call: Call) => {
  const verb = verbs[call.verb] as (...args: readonly unknown[]) => unknown;
  Promise.resolve()
    .then(() => verb(...call.args))
    .then(
      (value) => process.send?.({ id: call.id, value }),
      (error: Error) => process.send?.({ id: call.id, error: error.message }),
    );
});
process.on('disconnect', () => process.exit());
