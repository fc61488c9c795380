import type { ServerOptions } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { Api } from '#proto/http/dispatch.ts';
import { ENGINE_HEADERS, serveApi } from '#proto/http/server.ts';
import type { AccessPort } from '#proto/types/access/login.ts';
import { consoleFiles } from '../console/intercept.ts';
import { AnonymousConnections } from './anonymous-connections.ts';
import { admitBrowser, BROWSER_HEADERS } from './browsers.ts';
import { Gate, type GateModules } from './gate.ts';
import { PortCertificates } from './port-certificates.ts';

export interface PortModules extends GateModules {
  readonly api: Api;
  /** The address and the name by which other machines know this one. */
  readonly ownHosts: readonly string[];
  readonly random: Random;
  readonly log: Log;
}

export interface OpenPort extends AsyncDisposable {
  readonly port: number;
  /** Replaces the certificate if it is old or lacks a host. Open connections stay. */
  renew(row: AccessPort): Promise<void>;
}

const CONNECTIONS_MAX = 10_000;
const HANDSHAKE_MS_MAX = 10_000;

/** Serves the API to users, on all addresses of this machine. */
export async function openPort(row: AccessPort, modules: PortModules): Promise<OpenPort> {
  await using stack = new AsyncDisposableStack();
  const certificates = new PortCertificates(modules);
  const first = await certificates.issue(row);
  const gate = stack.use(new Gate(modules));
  const anonymous = new AnonymousConnections(modules.clock);
  let server: Server | undefined;
  const makeServer = (opts: ServerOptions): Server => {
    server = createServer({
      ...opts,
      ...first,
      // Clients with a token, or about to log in, have no certificate. The gate checks those that are shown.
      requestCert: true,
      rejectUnauthorized: false,
      handshakeTimeout: HANDSHAKE_MS_MAX,
      SNICallback: (name, answer) => answer(null, certificates.publicFor(name)),
    });
    server.maxConnections = CONNECTIONS_MAX;
    return server.on('connection', anonymous.add);
  };
  const caller = gate.callerOf((socket) => anonymous.release(socket));
  const listen = [{ kind: 'tcp', host: '', port: row.port, makeServer }] as const;
  const forBrowsers = {
    headers: { ...ENGINE_HEADERS, ...BROWSER_HEADERS },
    admit: admitBrowser,
    intercept: consoleFiles(modules.log),
  };
  stack.use(await serveApi({ ...modules.api, listen, caller, ...forBrowsers }, modules));
  const running = stack.move();
  return {
    port: row.port,
    async renew(current) {
      if (certificates.isDue(current)) server?.setSecureContext(await certificates.issue(current));
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
