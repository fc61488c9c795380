/*
 * The program of every task in the tests of network rules. It responds with its name on two ports, by TCP and UDP, and makes the
 * connections that the test asks for on a Unix socket, which no rule concerns.
 */
const { createSocket } = require('node:dgram');
const { Resolver } = require('node:dns/promises');
const { connect, createServer, isIP, isIPv6 } = require('node:net');

const PORTS = [80, 81];
/** A lost datagram is sent again after this time. */
const REPEAT_MS = 1_000;

/** Responds with `name` at an address. Adds the token of each request to `tokens`, and returns the sockets. */
function serve(name, tokens, host) {
  return PORTS.flatMap((port) => {
    const tcp = createServer((socket) =>
      socket
        .on('error', () => undefined)
        .once('data', (token) => {
          tokens.add(`${token}`);
          socket.end(name);
        }),
    );
    const udp = createSocket(isIPv6(host) ? 'udp6' : 'udp4', (token, from) => {
      tokens.add(`${token}`);
      udp.send(name, from.port, from.address);
    });
    return [tcp.listen(port, host), udp.bind(port, host)];
  });
}

/** Returns the name of the server, the code of the error, or `silence` after `waitMs`. */
async function dial({ host, family, port, protocol, source, token, waitMs }) {
  const ended = new AbortController();
  let timer;
  try {
    const address = isIP(host) ? host : (await new Resolver().resolve(host, family === 6 ? 'AAAA' : 'A'))[0];
    const exchange = protocol === 'udp' ? byUdp : byTcp;
    return await new Promise((resolve, reject) => {
      timer = setTimeout(() => resolve('silence'), waitMs);
      exchange({ address, port, source, token, signal: ended.signal }, resolve).on('error', reject);
    });
  } catch (error) {
    return error.syscall?.startsWith('query') ? `DNS ${error.code}` : error.code;
  } finally {
    clearTimeout(timer);
    ended.abort();
  }
}

function byTcp({ address, port, source, token, signal }, resolve) {
  const socket = connect({ host: address, port, localAddress: source, signal }, () => socket.write(token));
  return socket.once('data', (name) => resolve(`${name}`)).once('end', () => resolve('closed'));
}

/** Counts the UDP sockets. A port that the kernel drew again would continue an earlier flow. */
let udpSockets = 0;

function byUdp({ address, port, source, token, signal }, resolve) {
  const socket = createSocket({ type: isIPv6(address) ? 'udp6' : 'udp4', signal });
  const send = () => {
    if (signal.aborted) return;
    socket.send(token);
    setTimeout(send, REPEAT_MS).unref();
  };
  const own = 10_000 + (udpSockets++ % 20_000);
  socket.bind(own, source, () => signal.aborted || socket.connect(port, address, send));
  return socket.once('message', (name) => resolve(`${name}`));
}

/** Responds to each HTTP request with the result of a connection to port 80 of `backend`. */
function relay(backend) {
  const respond = async (socket) => {
    const got = await dial({ host: backend, port: 80, protocol: 'tcp', token: 'relay', waitMs: 20_000 });
    const status = got === backend ? '200 OK' : '502 Bad Gateway';
    socket.end(`HTTP/1.0 ${status}\r\nContent-Length: ${got.length}\r\n\r\n${got}`);
  };
  createServer((socket) => socket.on('error', () => undefined).once('data', () => respond(socket))).listen(8080);
}

function main({ NAME, FIRST = '[]', BACKEND }) {
  const tokens = new Set();
  const first = Promise.all(JSON.parse(FIRST).map(dial));
  serve(NAME, tokens, '::');
  if (BACKEND) relay(BACKEND);
  const verbs = { first: () => first, tokens: () => [...tokens], dial: (all) => Promise.all(all.map(dial)) };
  createServer({ allowHalfOpen: true }, (socket) => {
    let text = '';
    socket.on('data', (chunk) => (text += chunk));
    socket.on('end', async () => {
      const [verb, argument] = JSON.parse(text);
      socket.end(JSON.stringify(await verbs[verb](argument)));
    });
  }).listen('/control.sock');
  process.on('SIGTERM', () => process.exit(0));
}

module.exports = { dial, serve };
if (require.main === module) main(process.env);
