import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { RouteTask } from '#proto/types/ingress/state.ts';
import { PEERS, TOOLS } from '../../bench/ingress/proxies.ts';
import { findPeer, installPeer, type Peer } from '../../bench/peers/peer.ts';
import { type CertificateFiles, selfSigned } from '../e2e/https/self-signed.ts';
import { freePort } from '../free-port.ts';
import { waitFor } from '../wait-for.ts';
import { PlanLab } from './plan-lab.ts';
import { servedRoute } from './served-route.ts';

/* Shoal's configuration on two versions of HAProxy, nginx and Caddy, each for `localhost` in front of the same tasks. */

export interface ComparedProxy {
  readonly name: string;
  readonly httpPort: number;
  readonly httpsPort: number;
}

const TIMEOUT = '2s';

/** Debian 13's program needs that release's libraries. */
const HAPROXY_3: Peer = {
  ...{ name: 'haproxy-3', programs: ['haproxy'], release: 'trixie', needs: [] },
  packages: [
    ...[
      'haproxy',
      'libc6',
      'libssl3t64',
      'liblua5.4-0',
      'libpcre2-8-0',
      'libjemalloc2',
      'libcrypt1',
      'libstdc++6',
    ],
    ...['libopentracing-c-wrapper0t64', 'libopentracing1', 'libgcc-s1', 'libzstd1', 'zlib1g'],
  ],
};

export async function startProxies(
  tasks: readonly RouteTask[],
  stack: AsyncDisposableStack,
): Promise<ComparedProxy[]> {
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-proxies-'))).path;
  const proxies: ComparedProxy[] = [];
  for (const [name, program] of [
    ['Shoal', '/usr/sbin/haproxy'],
    ['Shoal on 3.0', await haproxy3(folder)],
  ] as const) {
    const lab = stack.use(Object.assign(new PlanLab(), { program }));
    await lab.start([servedRoute('web', tasks, { host: 'localhost', https: 'optional', timeout: TIMEOUT })]);
    proxies.push({ name, httpPort: lab.httpPort, httpsPort: lab.httpsPort });
  }
  const site = {
    ...(await selfSigned(join(folder, 'site'), 'DNS:localhost')),
    folder,
    targets: tasks.map(({ address, port }) => `${address}:${port}`),
  };
  for (const [name, peer, argsOf] of [
    ['nginx', TOOLS, nginx],
    ['caddy', PEERS, caddy],
  ] as const) {
    const proxy = { name, httpPort: await freePort(), httpsPort: await freePort() };
    const child = spawn(await programOf(peer, name), argsOf(proxy, site), {
      env: { HOME: folder },
      stdio: 'ignore',
    });
    stack.defer(async () => void (child.kill('SIGKILL') && (await once(child, 'exit'))));
    await waitFor(
      name,
      async () => (await once(connect(proxy.httpsPort, '127.0.0.1').end().resume(), 'connect')) && true,
    );
    proxies.push(proxy);
  }
  return proxies;
}

async function programOf(peer: Peer, program: string): Promise<string> {
  if (findPeer(peer) === undefined) await installPeer(peer);
  return findPeer(peer)?.path(program) ?? program;
}

async function haproxy3(folder: string): Promise<string> {
  const program = await programOf(HAPROXY_3, 'haproxy');
  const script = `#!/bin/sh\nfor lib in '${dirname(program)}'/../lib/*-linux-gnu; do exec "$lib"/ld-linux*.so.* --library-path "$lib" '${program}' "$@"; done\n`;
  writeFileSync(join(folder, 'haproxy'), script, { mode: 0o755 });
  return join(folder, 'haproxy');
}

interface Site extends CertificateFiles {
  readonly folder: string;
  readonly targets: readonly string[];
}

/** The peers keep their defaults, apart from the timeout and the size of uploads. */
function nginx(
  { httpPort, httpsPort }: ComparedProxy,
  { folder, certificate, key, targets }: Site,
): string[] {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${folder}/nginx;`,
  );
  const text = `daemon off; master_process off; pid ${folder}/nginx.pid; events {}
http {
  access_log off; client_max_body_size 0; ${temporary.join(' ')}
  upstream tasks { ${targets.map((target) => `server ${target} max_fails=0;`).join(' ')} }
  server {
    listen 127.0.0.1:${httpPort}; listen 127.0.0.1:${httpsPort} ssl http2;
    ssl_certificate ${certificate}; ssl_certificate_key ${key};
    location / { proxy_pass http://tasks; proxy_http_version 1.1; proxy_read_timeout ${TIMEOUT}; }
  }
}`;
  writeFileSync(join(folder, 'nginx.conf'), text);
  return ['-e', 'stderr', '-c', join(folder, 'nginx.conf')];
}

function caddy(
  { httpPort, httpsPort }: ComparedProxy,
  { folder, certificate, key, targets }: Site,
): string[] {
  const common = `bind 127.0.0.1\nreverse_proxy ${targets.join(' ')} {\ntransport http {\nread_timeout ${TIMEOUT}\n}\n}`;
  const text = `{\nadmin off\nauto_https off\npersist_config off\nocsp_stapling off\nservers {\nprotocols h1 h2\n}\n}
http://localhost:${httpPort} {\n${common}\n}
https://localhost:${httpsPort} {\ntls ${certificate} ${key}\n${common}\n}\n`;
  writeFileSync(join(folder, 'Caddyfile'), text);
  return ['run', '--config', join(folder, 'Caddyfile')];
}
