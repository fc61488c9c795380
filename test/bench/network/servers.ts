import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { GroupedPrograms } from './programs.ts';

export const HTTP_PORT = 80;

/** Serves a short answer on HTTP_PORT, with one process. */
export async function serveHttp(programs: GroupedPrograms, netns: string, folder: string): Promise<void> {
  await startNginx(programs, netns, { folder, name: 'task', port: HTTP_PORT, text: shortAnswer(folder) });
}

/** Returns the part of nginx's configuration that answers on HTTP_PORT. */
export function shortAnswer(folder: string): string {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${folder}/${kind};`,
  );
  return `http {
    access_log off; ${temporary.join(' ')}
    keepalive_requests 1000000000; keepalive_timeout 300s;
    server { listen ${HTTP_PORT} backlog=8192; location / { return 200 "task\\n"; } }
  }`;
}

/** Forwards TCP connections to a target, with one process. */
export async function proxyByNginx(
  programs: GroupedPrograms,
  netns: string,
  { folder, port, target }: ProxyOpts,
): Promise<void> {
  const modules = `load_module ${join(dirname(programs.path('nginx')), '..', 'lib/nginx/modules')}/ngx_stream_module.so;`;
  const text = `stream { server { listen ${port} backlog=8192; proxy_pass ${target}; } }`;
  await startNginx(programs, netns, { folder, name: 'proxy', port, modules, text });
}

export interface ProxyOpts {
  readonly folder: string;
  readonly port: number;
  /** address:port. */
  readonly target: string;
}

interface NginxOpts {
  readonly folder: string;
  readonly name: string;
  readonly port: number;
  readonly modules?: string;
  readonly text: string;
}

async function startNginx(
  programs: GroupedPrograms,
  netns: string,
  { folder, name, port, modules = '', text }: NginxOpts,
): Promise<void> {
  const file = join(folder, `${name}.conf`);
  const log = join(folder, `${name}.log`);
  const common = `${modules} daemon off; master_process off; pid ${folder}/${name}.pid; error_log ${log};
    events { worker_connections 8192; multi_accept on; }`;
  writeFileSync(file, `${common}\n${text}\n`);
  await programs.serve(netns, port, 'nginx', '-e', log, '-c', file);
}

/** Forwards TCP connections to a target, with one thread. */
export async function proxyByHaproxy(
  programs: GroupedPrograms,
  netns: string,
  { folder, port, target }: ProxyOpts,
): Promise<void> {
  const file = join(folder, 'haproxy.cfg');
  const text = `global
  nbthread 1
  maxconn 8000
defaults
  mode tcp
  timeout connect 2s
  timeout client 60s
  timeout server 60s
frontend clients
  bind :${port}
  default_backend task
backend task
  server task ${target}
`;
  writeFileSync(file, text);
  await programs.serve(netns, port, 'haproxy', '-db', '-f', file);
}
