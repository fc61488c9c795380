import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createWebSocketStream, WebSocket } from 'ws';
import { unmountUnder } from '#agent/core/linux/files/mounts.ts';
import type { OciConfig } from '#agent/core/oci/types.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit } from '#test/support/wait-for.ts';
import { tarOf } from '../../../integration/agent/core/image/support.ts';
import { type ApiCall, DESCRIBED_VERSION, type Query } from '../description.ts';

/** A shared mount with another mount at `inner` and the folder `part`. All three contain a file named `file`. */
export const HOST_FOLDER = join(tmpdir(), `shoal-test-inputs-${process.pid}`);

export interface Answer {
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
}

/** Fields of the body of POST /containers/create. */
export interface ContainerBody extends Readonly<Record<string, unknown>> {
  readonly HostConfig?: object;
}

/** A daemon with the image `box` and a registry that refuses everyone. Records the requests of a test. */
export class EffectLab implements AsyncDisposable {
  readonly daemon = new LoneDaemon(uniqueName('in'), DESCRIBED_VERSION);
  calls: ApiCall[] = [];
  /** The credentials that the registry has received, as `user:password`. */
  readonly logins = new Set<string>();
  readonly #created: string[] = [];
  readonly #registry = createServer(({ headers: { authorization = '' } }, response) => {
    if (authorization) this.logins.add(atob(authorization.replace('Basic ', '')));
    response.writeHead(401, { 'www-authenticate': 'Basic realm="test"' }).end();
  });

  async open(): Promise<void> {
    for (const folder of [HOST_FOLDER, join(HOST_FOLDER, 'inner')]) {
      mkdirSync(folder);
      await runCommand(['mount', '--make-shared', '-t', 'tmpfs', 'tmpfs', folder]);
      writeFileSync(join(folder, 'file'), 'of the host\n');
    }
    mkdirSync(join(HOST_FOLDER, 'part'));
    writeFileSync(join(HOST_FOLDER, 'part/file'), 'of the part\n');
    await this.daemon.up(timeLimit(), (address) => ['--insecure-registry', `${address}/32`]);
    await new Promise<void>((resolve) => this.#registry.listen(0, this.daemon.hostAddress, resolve));
    const query = { fromSrc: '-', repo: 'box', changes: 'ENV PATH=/bin' };
    await this.send({ line: 'POST /images/create', query, body: await busyboxArchive() });
  }

  /** Host and port of the registry. */
  get registry(): string {
    return `${this.daemon.hostAddress}:${(this.#registry.address() as AddressInfo).port}`;
  }

  /** Returns the response when its headers have arrived. Throws ApiError for a status of 400 or more. */
  begin(call: ApiCall): Promise<IncomingMessage> {
    const { body, headers = {} } = call;
    const content =
      body instanceof Buffer ? { content: { type: 'application/x-tar', data: body } } : { body };
    const [method, target] = this.#record(call);
    return this.daemon.client.open(method, target, { ...content, headers, signal: timeLimit() });
  }

  async send(call: ApiCall): Promise<Answer> {
    const response = await this.begin(call);
    const bytes = await buffer(response);
    return { headers: response.headers, bytes, text: bytes.toString() };
  }

  async get<T = unknown>(path: string, query: Query = {}): Promise<T> {
    return JSON.parse((await this.send({ line: `GET ${path}`, query })).text) as T;
  }

  async post<T = unknown>(path: string, body?: unknown, query: Query = {}): Promise<T> {
    return JSON.parse((await this.send({ line: `POST ${path}`, query, body })).text || 'null') as T;
  }

  async delete(path: string, query: Query = {}): Promise<void> {
    await this.send({ line: `DELETE ${path}`, query });
  }

  /** Returns the output of a request for logs or of an exec, without the headers of its frames. */
  async output(call: ApiCall): Promise<string> {
    const { headers, bytes, text } = await this.send(call);
    return (headers['content-type']?.includes('multiplexed') ? withoutFrames(bytes) : text).trim();
  }

  /** Returns the connection of a request that takes it over. */
  connect(call: ApiCall): Promise<Duplex> {
    const [method, target] = this.#record(call);
    const { socket: socketPath } = this.daemon;
    return new Promise((resolve, reject) => {
      if (method === 'GET')
        return resolve(createWebSocketStream(new WebSocket(`ws+unix:${socketPath}:${target}`)));
      const headers = { Connection: 'Upgrade', Upgrade: 'tcp', 'Content-Type': 'application/json' };
      request({ socketPath, method, path: target, headers, signal: timeLimit() })
        .on('upgrade', (_response, socket, early) => {
          socket.unshift(early);
          resolve(socket);
        })
        .on('response', ({ statusCode }) => reject(new Error(`${call.line}: status ${statusCode}`)))
        .on('error', reject)
        .end(JSON.stringify(call.body));
    });
  }

  /** Creates a container that sleeps, without a network unless the body names one. It is removed by `reset`. */
  async create({ HostConfig, ...config }: ContainerBody = {}, query: Query = {}): Promise<string> {
    const body = {
      ...{ Image: 'box', Cmd: ['sleep', '1000'], ...config },
      HostConfig: { NetworkMode: 'none', ...HostConfig },
    };
    const { Id } = await this.post<{ Id: string }>('/containers/create', body, query);
    this.#created.push(Id);
    return Id;
  }

  async start(body: ContainerBody = {}, query: Query = {}): Promise<string> {
    const id = await this.create(body, query);
    await this.post(`/containers/${id}/start`);
    return id;
  }

  /** Runs a script in a new container, and returns its output. */
  async shell(script: string, body: ContainerBody = {}): Promise<string> {
    const id = await this.start({ Cmd: ['sh', '-c', script], ...body });
    await this.post(`/containers/${id}/wait`);
    return this.logs(id);
  }

  logs(id: string, query: Query = {}): Promise<string> {
    return this.output({ line: `GET /containers/${id}/logs`, query: { stdout: 1, stderr: 1, ...query } });
  }

  /** Runs a script in a running container, and returns its output. */
  async exec(id: string, script: string, config: object = {}, start: object = {}): Promise<string> {
    const body = { Cmd: ['sh', '-c', script], AttachStdout: true, AttachStderr: true, ...config };
    const { Id } = await this.post<{ Id: string }>(`/containers/${id}/exec`, body);
    return this.output({ line: `POST /exec/${Id}/start`, body: start });
  }

  /** Returns the configuration with which the runtime has started a container. */
  runtimeConfig(id: string): OciConfig {
    const path = join(this.daemon.folder, 'run/engine/c', id, 'config.json');
    return JSON.parse(readFileSync(path, 'utf8')) as OciConfig;
  }

  /** Removes the containers of a test, newest first, and forgets its requests. */
  async reset(): Promise<void> {
    for (const id of this.#created.splice(0).reverse())
      await this.delete(`/containers/${id}`, { force: 1, v: 1 }).catch(() => undefined);
    this.logins.clear();
    this.calls = [];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#registry.close().closeAllConnections();
    await this.daemon.down().finally(() => {
      unmountUnder(HOST_FOLDER);
      rmSync(HOST_FOLDER, { recursive: true, force: true });
    });
  }

  #record(call: ApiCall): [method: string, target: string] {
    this.calls.push(call);
    const [method = '', path = ''] = call.line.split(' ');
    const pairs = Object.entries(call.query ?? {}).flatMap(([name, values]) =>
      [values].flat().map((value) => [name, typeof value === 'string' ? value : JSON.stringify(value)]),
    );
    return [method, `${path}?${new URLSearchParams(pairs).toString()}`];
  }
}

async function busyboxArchive(): Promise<Buffer> {
  const commands = (await runCommand(['/bin/busybox', '--list'])).trim().split('\n');
  return tarOf(
    { name: 'bin/busybox', mode: 0o755, content: readFileSync('/bin/busybox') },
    ...commands
      .filter((name) => name !== 'busybox')
      .map((name) => ({ name: `bin/${name}`, type: 'symlink' as const, linkName: 'busybox' })),
    { name: 'data/from-image' },
  );
}

const FRAME_HEADER_BYTES = 8;

function withoutFrames(bytes: Buffer): string {
  if (bytes.length === 0) return '';
  const end = FRAME_HEADER_BYTES + bytes.readUInt32BE(4);
  return bytes.toString('utf8', FRAME_HEADER_BYTES, end) + withoutFrames(bytes.subarray(end));
}
