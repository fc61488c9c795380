import { Agent } from 'node:http';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { waitFor } from '../wait-for.ts';
import type { E2eCluster } from './e2e-cluster.ts';
import { fastWeb } from './fast-web.ts';
import { ask, successful } from './https/site.ts';
import { buildWebImage } from './web-image.ts';

/** The example of RFC 6455, section 1.3. HAProxy checks that the two belong together. */
const [KEY, ACCEPT] = ['dGhlIHNhbXBsZSBub25jZQ==', 's3pPLMBiTxaQ9kYGzzhZRbK+xOo='];

/** On the node SILENT it finishes no response, except the list of what it has received. Port 82 never sends anything. */
const SERVER = `const { NODE, SILENT } = process.env;
const seen = [];
require('node:http')
  .createServer(({ method, url }, response) => {
    if (url === '/seen') return response.end(JSON.stringify({ node: NODE, seen }));
    seen.push(method);
    if (url === '/events') response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: 1\\n\\n');
    else if (NODE !== SILENT) response.end(NODE);
  })
  .on('upgrade', (_, socket) => {
    seen.push('upgrade');
    socket.on('error', () => {}).write('HTTP/1.1 101 OK\\r\\nConnection: upgrade\\r\\nUpgrade: websocket\\r\\nSec-WebSocket-Accept: ${ACCEPT}\\r\\n\\r\\n');
  })
  .listen(81);
require('node:net').createServer((socket) => seen.push('tcp') && socket.on('error', () => {})).listen(82);
process.on('SIGTERM', () => process.exit(0));
`;

const TLS_ROUTE = ['host=tls.test', 'protocol=tls', 'port=82'].map(
  (label) => `--label=shoal.http.raw.${label}`,
);
const SERVICES = {
  app: ['--network=back', '--publish=8080:82', ...TLS_ROUTE],
  proxied: ['--publish=8081:82', '--label=shoal.network.proxy-protocol=v2'],
  host: ['--network=host'],
};
const UPGRADE = `Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: ${KEY}\r\n`;

interface Nodes {
  readonly manager: string;
  /** Clients connect to this node, which also runs the second task of each service. */
  readonly entry: string;
  readonly silent: string;
}

/** Clients of every kind that wait for the tasks of one node, and send nothing. */
export class WaitingClients implements Disposable {
  readonly #cluster: E2eCluster;
  readonly #nodes: Nodes;
  readonly #sockets: Socket[] = [];
  readonly #ended: Record<string, string> = {};

  constructor(cluster: E2eCluster, nodes: Nodes) {
    this.#cluster = cluster;
    this.#nodes = nodes;
  }

  /** Connects while only the silent node has tasks, and then starts those of the entry node. */
  async start(): Promise<void> {
    const { entry, silent } = this.#nodes;
    const image = await this.#createServices();
    await this.#runOn(silent);
    this.#request('stream of an old worker', 'app', 'GET /events');
    this.#request('GET of an old worker', 'app', 'GET /');
    await this.#untilSeen({ app: 2 });
    await this.#reload();
    this.#connect();
    await this.#cluster.docker(
      entry,
      'run',
      '-di',
      '--name=pool',
      '--network=back',
      '--no-healthcheck',
      image,
      'nc',
      'app',
      '82',
    );
    await this.#untilSeen({ app: 9, proxied: 1, host: 1 });
    await this.#runOn(entry);
  }

  /** Returns the clients whose connection has ended, each with the status that it has received, if any. */
  async ended(): Promise<Record<string, string>> {
    const { State } = await this.#cluster.get<{ State: { Running: boolean } }>(
      this.#nodes.entry,
      '/containers/pool/json',
    );
    return { ...this.#ended, ...(!State.Running && { 'virtual address': '' }) };
  }

  /** Returns the methods and kinds of connections that a service's task on this node has received. */
  seenBy(service: string, node: string): Promise<string[]> {
    return waitFor(`${service} responds from ${node}`, async () => {
      const { body } = successful(await this.#ask(service));
      const reply = JSON.parse(body) as { node: string; seen: string[] };
      return reply.node === node && reply.seen;
    });
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  get #address(): string {
    return this.#cluster.node(this.#nodes.entry).address;
  }

  #ask(service: string): ReturnType<typeof ask> {
    return ask({ address: this.#address, host: `${service}.test`, path: '/seen', agent: new Agent() });
  }

  #docker(...args: string[]): Promise<string> {
    return this.#cluster.docker(this.#nodes.manager, ...args);
  }

  async #createServices(): Promise<string> {
    const image = await buildWebImage(this.#cluster, this.#nodes.manager, '1');
    await buildWebImage(this.#cluster, this.#nodes.entry, '1');
    await this.#docker('network', 'create', '--driver=overlay', '--attachable', 'back');
    for (const [name, args] of Object.entries(SERVICES))
      await this.#docker(
        ...[
          'service',
          'create',
          '-d',
          `--name=${name}`,
          '--mode=global',
          '--constraint=node.labels.runs==yes',
        ],
        ...['--no-healthcheck', '--env=NODE={{.Node.Hostname}}', `--env=SILENT=${this.#nodes.silent}`],
        ...[`host=${name}.test`, 'https=off', 'port=81', 'timeout=1h'].map(
          (label) => `--label=shoal.http.${label}`,
        ),
        ...[...args, ...fastWeb(this.#cluster, SERVER), image],
      );
    return image;
  }

  async #runOn(node: string): Promise<void> {
    await this.#docker('node', 'update', '--label-add=runs=yes', node);
    for (const service of Object.keys(SERVICES)) await this.seenBy(service, node);
  }

  /** A sticky cookie changes HAProxy's configuration. */
  async #reload(): Promise<void> {
    await this.#docker('service', 'update', '-d', '--label-add=shoal.http.sticky=task', 'proxied');
    await waitFor('HAProxy has reloaded', async () => (await this.#ask('proxied')).headers['set-cookie']);
  }

  async #untilSeen(counts: Readonly<Record<string, number>>): Promise<void> {
    for (const [service, count] of Object.entries(counts))
      await waitFor(
        `${service} has ${count} clients`,
        async () => (await this.seenBy(service, this.#nodes.silent)).length === count,
      );
  }

  #connect(): void {
    this.#request('GET', 'app', 'GET /');
    this.#request('POST', 'app', 'POST /');
    this.#request('stream', 'app', 'GET /events');
    this.#request('WebSocket', 'app', 'GET /', UPGRADE);
    this.#request("GET in the host's network", 'host', 'GET /');
    this.#follow('TLS', connectTls({ host: this.#address, port: 443, servername: 'tls.test' }));
    this.#follow('published port', connect(8080, this.#address));
    this.#follow('PROXY protocol', connect(8081, this.#address));
  }

  #request(name: string, service: string, line: string, headers = 'Connection: close\r\n'): void {
    this.#follow(name, connect(80, this.#address)).write(
      `${line} HTTP/1.1\r\nHost: ${service}.test\r\n${headers}\r\n`,
    );
  }

  #follow(name: string, socket: Socket): Socket {
    let text = '';
    this.#sockets.push(socket);
    socket.on('data', (chunk) => (text += chunk)).on('error', () => undefined);
    return socket.on('close', () => (this.#ended[name] = text.split(' ')[1] ?? ''));
  }
}
