import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RouteTask } from '#proto/types/ingress/state.ts';
import { PEERS, TOOLS } from '../../bench/ingress/proxies.ts';
import { freePort } from '../free-port.ts';
import { type CertificateFiles, selfSignedFiles } from '../self-signed.ts';
import { waitFor } from '../wait-for.ts';
import { HAPROXY_VERSIONS, openHaproxy, programOf } from './haproxy-versions.ts';
import { PlanLab } from './plan-lab.ts';
import { servedRoute } from './served-route.ts';

/* Shoal's configuration on two versions of HAProxy, nginx and Caddy, each for `localhost` in front of the same tasks. */

export interface ComparedProxy {
  readonly name: string;
  readonly httpPort: number;
  readonly httpsPort: number;
}

const TIMEOUT = '2s';
/** Each version by default, and with both settings for speed. */
const SHOALS = HAPROXY_VERSIONS.flatMap((version) =>
  [false, true].map((isFast) => [version, isFast] as const),
);

export async function startProxies(
  tasks: readonly RouteTask[],
  stack: AsyncDisposableStack,
): Promise<ComparedProxy[]> {
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-proxies-'))).path;
  const proxies: ComparedProxy[] = [];
  for (const [version, isFast] of SHOALS) {
    const program = stack.use(await openHaproxy(version)).path;
    const lab = stack.use(Object.assign(new PlanLab(), { program }));
    const labels = { host: 'localhost', https: 'optional', timeout: TIMEOUT, reuse: isFast ? 'all' : 'safe' };
    await lab.start([servedRoute('web', tasks, labels)], { hasSmallBuffers: isFast });
    const name = `Shoal on ${version}${isFast ? ' (fast)' : ''}`;
    proxies.push({ name, httpPort: lab.httpPort, httpsPort: lab.httpsPort });
  }
  const site = {
    ...selfSignedFiles(join(folder, 'site'), 'DNS:localhost'),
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
