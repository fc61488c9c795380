import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CertificateFiles } from '#test/support/self-signed.ts';
import { fromCondaForge } from '../peers/conda-forge.ts';
import type { Peer } from '../peers/peer.ts';

/* The peers, each configured as its manual advises: one host name, TLS with HTTP/2, kept connections to the task. */

export const PEERS = fromCondaForge('web-proxies', { traefik: '3.7.1', caddy: '2.11.2' });
export const TOOLS: Peer = {
  name: 'web-load',
  programs: ['h2load', 'nginx'],
  packages: ['nghttp2-client', 'libnghttp2-14', 'libev4', 'libjemalloc2', 'nginx'],
  needs: [],
};

export interface ProxyOpts extends CertificateFiles {
  /** For the proxy's own files. */
  readonly folder: string;
  readonly host: string;
  readonly port: number;
  /** address:port of the task. */
  readonly target: string;
  /** The access log goes to standard output. */
  readonly logs: boolean;
}

/** Each writes the files of a proxy, and returns its arguments. */
export const PROXIES = { traefik, caddy, haproxy };

export type ProxyName = keyof typeof PROXIES;

/** More than the clients' requests at one time. */
const IDLE_CONNECTIONS = 200;

function written(folder: string, name: string, content: string): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

function traefik({ folder, host, port, target, logs, certificate, key }: ProxyOpts): string[] {
  const routes = {
    tls: { certificates: [{ certFile: certificate, keyFile: key }] },
    http: {
      routers: { site: { rule: `Host(\`${host}\`)`, service: 'site', tls: {} } },
      services: { site: { loadBalancer: { servers: [{ url: `http://${target}` }] } } },
    },
  };
  return [
    ...['--global.checkNewVersion=false', '--global.sendAnonymousUsage=false'],
    `--entryPoints.https.address=:${port}`,
    `--providers.file.filename=${written(folder, 'traefik.yml', JSON.stringify(routes))}`,
    `--serversTransport.maxIdleConnsPerHost=${IDLE_CONNECTIONS}`,
    ...(logs ? ['--accessLog', '--accessLog.bufferingSize=100'] : []),
  ];
}

function caddy({ folder, host, port, target, logs, certificate, key }: ProxyOpts): string[] {
  const text = `{
  admin off
  auto_https off
  persist_config off
  ocsp_stapling off
  storage file_system ${folder}/caddy
  log default {
    level error
  }
}
https://${host}:${port} {
  tls ${certificate} ${key}
  ${logs ? 'log {\noutput stdout\n}' : ''}
  reverse_proxy ${target} {
    transport http {
      keepalive_idle_conns_per_host ${IDLE_CONNECTIONS}
    }
  }
}
`;
  return ['run', '--config', written(folder, 'Caddyfile', text)];
}

function haproxy({ folder, host, port, target, logs, certificate, key }: ProxyOpts): string[] {
  const pem = [certificate, key].map((file) => readFileSync(file, 'utf8')).join('');
  const text = `global
  maxconn 4000
defaults
  mode http
  option forwardfor
  timeout connect 2s
  timeout client 60s
  timeout server 60s
frontend clients
  bind :${port} ssl crt ${written(folder, 'haproxy.pem', pem)} alpn h2,http/1.1
  ${logs ? 'log stdout format raw local0\n  option httplog' : ''}
  http-request set-header X-Forwarded-Proto https
  use_backend site if { hdr(host),field(1,:) -i ${host} }
backend site
  server task ${target}
`;
  return ['-db', '-f', written(folder, 'haproxy.cfg', text)];
}
