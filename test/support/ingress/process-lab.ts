import { createPublicKey } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { type Agent, request } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { WebSocket, WebSocketServer } from 'ws';
import { MASTER_SOCKET } from '#agent/ingress/folder.ts';
import { Master, type MasterStatus } from '#agent/ingress/master.ts';
import type { IngressPlan } from '#agent/ingress/plan/ingress-plan.ts';
import { planIngress } from '#agent/ingress/plan/plan.ts';
import { IngressReconciler } from '#agent/ingress/reconciler.ts';
import { type IngressPlace, ingressPlace, removeIngress } from '#agent/ingress/remove.ts';
import { newPrivateKey } from '#agent/session/keys.ts';
import { serialNumber, verifyingKey } from '#manager/ca/root.ts';
import { loadX509, signerOf } from '#manager/ca/x509.ts';
import { type Clock, systemClock } from '#proto/base/clock.ts';
import { Conditions } from '#proto/base/conditions.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { type Log, nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { IngressSettings, IngressState, RouteTask, ServedRoute } from '#proto/types/ingress/state.ts';
import { freePort } from '../free-port.ts';
import { timeLimit, waitFor } from '../wait-for.ts';

const DAY_MS = 24 * 3_600_000;

/** A route with this response header gets a configuration that HAProxy rejects. */
export const REJECTED = { 'response-headers': 'X-Rejected: 1' };

/** A task that answers with its name. It echoes WebSockets, and keeps requests for /slow open. */
export interface LabTask extends RouteTask {
  readonly connections: ReadonlySet<Socket>;
  readonly slowRequests: ServerResponse[];
  stop(): void;
}

export interface Answer {
  readonly status: number;
  readonly body: string;
  /** The common name of the certificate. */
  readonly certificate: string;
}

/** The daemon's side of HAProxy with a real HAProxy and real tasks, all on loopback. */
export class ProcessLab implements AsyncDisposable {
  readonly root = mkdtempSync(join(tmpdir(), 'shoal-ingress-'));
  readonly place: IngressPlace = ingressPlace(this.root, basename(this.root));
  readonly conditions = new Conditions({ log: nullLog });
  readonly settings: IngressSettings;
  /** The daemon's warnings. */
  readonly warnings: string[] = [];
  program = process.env['SHOAL_TEST_HAPROXY'] ?? findProgram('haproxy');
  /** Added to the daemon's monotonic time. */
  skippedMs = 0;
  oldWorkersMax = 32;
  /** The size of the node. */
  memoryBytes = 2 ** 33;
  /** Stands for another release: a change needs a reload. */
  release = 1;
  moreConfig = '';
  readonly #defaultCertificate: string;
  readonly #tasks: LabTask[] = [];
  #daemon: IngressReconciler | undefined;

  static async open(): Promise<ProcessLab> {
    const [httpPort, httpsPort] = [await freePort(), await freePort()];
    return new ProcessLab(
      { httpPort, httpsPort, trustedProxies: [], accessLog: false },
      await selfSigned('default'),
    );
  }

  private constructor(settings: IngressSettings, defaultCertificate: string) {
    this.settings = settings;
    this.#defaultCertificate = defaultCertificate;
  }

  get daemon(): IngressReconciler {
    const clock: Clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + this.skippedMs };
    const log: Log = {
      ...nullLog,
      warn: (message, fields) => this.warnings.push(`${message} ${JSON.stringify(fields)}`),
    };
    this.#daemon ??= new IngressReconciler(
      { ...this.place, oldWorkersMax: this.oldWorkersMax },
      {
        ...{ clock, log, conditions: this.conditions },
        findPrograms: () => (this.program === undefined ? [] : [this.program]),
        memoryBytes: () => this.memoryBytes,
        plan: (state, previous) =>
          this.#adapted(
            planIngress(state, previous, { addresses: ['127.0.0.1'], memoryBytes: this.memoryBytes }),
            state,
          ),
      },
    );
    return this.#daemon;
  }

  apply(routes: readonly ServedRoute[], more: Partial<IngressState> = {}): Promise<void> {
    const fixed = { settings: this.settings, defaultCertificate: this.#defaultCertificate };
    return this.daemon.apply({ ...fixed, routes, certificates: new Map(), ...more });
  }

  /** Applies the routes with a configuration that differs from the running one. */
  reload(routes: readonly ServedRoute[]): Promise<void> {
    this.release++;
    return this.apply(routes);
  }

  async stopDaemon(): Promise<void> {
    await this.#daemon?.[Symbol.asyncDispose]();
    this.#daemon = undefined;
  }

  /** Waits for a master that has a worker. */
  status(): Promise<MasterStatus & { readonly worker: number }> {
    return waitFor('the master of haproxy', async () => {
      const status = await this.master.status();
      return status?.worker === undefined ? undefined : { ...status, worker: status.worker };
    });
  }

  get master(): Master {
    return new Master(join(this.place.folder, MASTER_SOCKET), systemClock);
  }

  problems(): string[] {
    return this.conditions.list().map(({ kind, message }) => `${kind}: ${message}`);
  }

  async task(name: string): Promise<LabTask> {
    const [connections, slowRequests] = [new Set<Socket>(), [] as ServerResponse[]];
    const server = createServer({ keepAliveTimeout: 0 }, ({ url }, response) => {
      if (url === '/slow') slowRequests.push(response);
      else response.end(name);
    });
    server.on('connection', (socket) =>
      connections.add(socket.once('close', () => connections.delete(socket))),
    );
    new WebSocketServer({ server }).on('connection', (socket) =>
      socket.on('message', (data) => socket.send(data)).on('error', () => undefined),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const stop = (): void => {
      server.close();
      for (const socket of connections) socket.destroy();
    };
    const { port } = server.address() as AddressInfo;
    const task = {
      id: name as TaskId,
      address: '127.0.0.1',
      port,
      isCanary: false,
      connections,
      slowRequests,
      stop,
    };
    this.#tasks.push(task);
    return task;
  }

  /** Uses a new connection unless an agent is given. POST by default, because HAProxy never sends that twice. */
  async ask(
    name: string,
    {
      path = '/',
      agent,
      method = 'POST',
    }: { readonly path?: string; readonly agent?: Agent; readonly method?: string } = {},
  ): Promise<Answer> {
    const opts = {
      ...this.#clientOpts(name),
      path,
      method,
      agent: agent ?? false,
      signal: timeLimit(),
    };
    const [response] = (await once(request(opts).end(), 'response')) as [IncomingMessage];
    const { subject } = (response.socket as TLSSocket).getPeerCertificate() as { subject?: { CN?: unknown } };
    return { status: response.statusCode ?? 0, certificate: String(subject?.CN), body: await text(response) };
  }

  async webSocket(name: string): Promise<WebSocket> {
    const socket = new WebSocket(`wss://127.0.0.1:${this.settings.httpsPort}/`, this.#clientOpts(name));
    await once(socket, 'open', { signal: timeLimit() });
    return socket.on('error', () => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopDaemon();
    await removeIngress(this.place, { clock: systemClock });
    for (const task of this.#tasks) task.stop();
    rmSync(this.root, { recursive: true, force: true });
  }

  #clientOpts(name: string): {
    host: string;
    port: number;
    servername: string;
    rejectUnauthorized: false;
    headers: { host: string };
  } {
    const servername = `${name}.test`;
    return {
      host: '127.0.0.1',
      port: this.settings.httpsPort,
      servername,
      rejectUnauthorized: false,
      headers: { host: servername },
    };
  }

  #adapted(plan: IngressPlan, { routes }: IngressState): IngressPlan {
    const isRejected = routes.some(
      ({ route }) => route.responseHeaders?.[0]?.name.toLowerCase() === 'x-rejected',
    );
    return {
      ...plan,
      config: `${plan.config}\n# release ${this.release}\n${isRejected ? 'nonsense' : this.moreConfig}`,
    };
  }
}

/** Returns a certificate with this common name, and its new key, in PEM. */
export async function selfSigned(name: string): Promise<string> {
  const x509 = await loadX509();
  const key = newPrivateKey();
  const certificate = await x509.X509CertificateGenerator.create({
    ...{ serialNumber: serialNumber(systemRandom), subject: `CN=${name}`, issuer: `CN=${name}` },
    ...{ notBefore: new Date(Date.now() - DAY_MS), notAfter: new Date(Date.now() + DAY_MS) },
    ...{ publicKey: verifyingKey(createPublicKey(key)), ...signerOf(key) },
  });
  return `${certificate.toString('pem')}\n\n${key}`;
}
