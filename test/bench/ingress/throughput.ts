import { existsSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { askOnce } from '#agent/ingress/command-socket.ts';
import { WORKER_SOCKET } from '#agent/ingress/plan/plan-files.ts';
import { daemonPid } from '#deploy/local/daemon.ts';
import { systemClock } from '#proto/base/clock.ts';
import { findProgram } from '#proto/base/find-program.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { clusterSite, haproxyPids, ingressFolder, untilServed } from '#test/support/e2e/https/routes.ts';
import { selfSignedFiles } from '#test/support/self-signed.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { Load } from '../network/load.ts';
import { GroupedPrograms } from '../network/programs.ts';
import { HTTP_PORT, shortAnswer } from '../network/servers.ts';
import type { Programs } from '../peers/peer.ts';
import type { IngressLab } from './ingress-lab.ts';
import { cpuUsOf, dividedProcessors, type Processors, pin } from './processors.ts';
import { PROXIES, type ProxyName } from './proxies.ts';

const HOST = 'bench.localhost';
/** The proxies share this node. The task runs on the manager. */
const NODE = 'w1';
const FIRST_PEER_PORT = 8_441;
/** Short, so that the proxies alternate often. */
const DURATION = '1500ms';
/** Options of h2load for 32 requests at a time. */
const CLIENTS = { http1: ['--h1', '--clients=32'], http2: ['--clients=8', '--max-concurrent-streams=4'] };
/** Runs a command with its output in the file $0. Caddy needs a home folder. */
const LOGGED = 'exec env HOME="$(dirname "$0")" "$@" >>"$0"';

export type Protocol = keyof typeof CLIENTS;
export type Method = 'GET' | 'POST';

export interface ThroughputOpts {
  /** h2load and nginx. */
  readonly tools: Programs;
  readonly peers: Programs;
  /** All proxies keep an access log, or none. */
  readonly logs: boolean;
  /** Shoal has both of its settings for speed. */
  readonly isFast: boolean;
  readonly compared: readonly ProxyName[];
}

interface Proxy {
  readonly port: number;
  readonly pids: readonly (number | string)[];
}

/** Shoal and its peers on one processor of one node, in front of the same task on another node. */
export class Throughput {
  readonly #cluster: E2eCluster;
  readonly #programs: GroupedPrograms;
  readonly #processors: Processors = dividedProcessors();
  readonly #proxies = new Map<ProxyName | 'shoal', Proxy>();

  private constructor(cluster: E2eCluster, programs: GroupedPrograms) {
    this.#cluster = cluster;
    this.#programs = programs;
  }

  /** Starts all proxies, and warms them up. They end with the lab's cluster. */
  static async open(lab: IngressLab, opts: ThroughputOpts): Promise<Throughput> {
    const cluster = await lab.cluster({ managers: 1, workers: 1 });
    const throughput = new Throughput(cluster, lab.use(await GroupedPrograms.open(opts.tools)));
    writeFileSync(throughput.#bodyFile, JSON.stringify({ order: 'x'.repeat(200) }));
    const target = await throughput.#startShoal(opts);
    await throughput.#startPeers(target, opts);
    for (const name of throughput.#proxies.keys())
      await waitFor(`${name} answers`, () => throughput.measure(name, 'http1'), 10_000);
    return throughput;
  }

  /** Sends as many requests as possible. The processor time is that of the proxy alone, for Shoal with the node's daemon. */
  async measure(name: ProxyName | 'shoal', protocol: Protocol, method: Method = 'GET'): Promise<Load> {
    const { port, pids } = this.#proxies.get(name) as Proxy;
    const to = [`--connect-to=${this.#cluster.node(NODE).address}:${port}`, `https://${HOST}/`];
    const beforeUs = cpuUsOf(pids);
    const text = await this.#programs.runOn(
      this.#processors.others,
      'h2load',
      ...[
        ...CLIENTS[protocol],
        // A turn includes its handshakes, so all proxies get the same key exchange.
        '--groups=P-256',
        `--duration=${DURATION}`,
        ...(method === 'POST' ? [`--data=${this.#bodyFile}`] : []),
        ...to,
      ],
    );
    const usedUs = cpuUsOf(pids) - beforeUs;
    truncateSync(this.#logFile);
    const perSecond = Number(/^finished in .*, ([\d.]+) req\/s/m.exec(text)?.[1]);
    const count = Number(/^status codes: (\d+) 2xx, 0 3xx, 0 4xx, 0 5xx/m.exec(text)?.[1]);
    if (!(count > 0) || !text.includes(' 0 failed, 0 errored'))
      throw new Error(`requests to ${name} fail:\n${text}`);
    return { perSecond, cpuUs: usedUs / count };
  }

  get #bodyFile(): string {
    return join(this.#cluster.folder, 'body.json');
  }

  get #logFile(): string {
    return join(this.#cluster.folder, 'access.log');
  }

  /** Returns the address and port at which the node reaches the task. */
  async #startShoal({ tools, logs, isFast }: ThroughputOpts): Promise<string> {
    const cluster = this.#cluster;
    const { proxy, others } = this.#processors;
    const daemon = (await daemonPid(cluster.node(NODE))) as number;
    // HAProxy inherits the processor from the daemon, and chooses its number of threads by that.
    await pin(daemon, proxy);
    await pin((await daemonPid(cluster.node('m1'))) as number, others);
    const labels = [`access-log=${logs}`, `buffers=${isFast ? 'small' : 'large'}`];
    await cluster.shoal('m1', [
      'swarm',
      'update',
      ...labels.map((label) => `--label-add=shoal.ingress.${label}`),
    ]);
    await createNginx(cluster, tools.path('nginx'), isFast ? 'all' : 'safe');
    await untilServed(cluster, await clusterSite(cluster, HOST));
    const container = await cluster.docker('m1', 'ps', '-q');
    await pin(await cluster.docker('m1', 'inspect', '--format={{.State.Pid}}', container), others);
    const pids = haproxyPids(cluster.node(NODE));
    for (const pid of pids) await pin(pid, proxy);
    this.#proxies.set('shoal', { port: 443, pids: [daemon, ...pids] });
    return await taskTarget(cluster);
  }

  async #startPeers(target: string, { peers, logs, compared }: ThroughputOpts): Promise<void> {
    const { folder } = this.#cluster;
    const files = selfSignedFiles(join(folder, 'site'), `DNS:${HOST}`);
    const netns = `/run/netns/${this.#cluster.namespace(NODE)}`;
    for (const [index, name] of compared.entries()) {
      const port = FIRST_PEER_PORT + index;
      const args = PROXIES[name]({ ...files, folder, host: HOST, port, target, logs });
      const program = name === 'haproxy' ? (findProgram(name) ?? name) : peers.path(name);
      const command = ['taskset', '--cpu-list', this.#processors.proxy, program, ...args];
      const pid = await this.#programs.serve(netns, port, 'sh', '-c', LOGGED, this.#logFile, ...command);
      this.#proxies.set(name, { port, pids: [pid] });
    }
  }
}

/** Creates the service. Its nginx is mounted from this machine, with the libraries. */
async function createNginx(cluster: E2eCluster, nginx: string, reuse: string): Promise<void> {
  const config = join(cluster.folder, 'nginx.conf');
  const events = 'events { worker_connections 8192; }';
  writeFileSync(
    config,
    `daemon off; master_process off; user root root; pid /pid; ${events} ${shortAnswer('')}`,
  );
  const same = ['/lib', '/lib64', '/etc/passwd', '/etc/group'].filter(existsSync).map((path) => [path, path]);
  const mounts = [...same, [nginx, '/nginx'], [config, '/nginx.conf']].map(
    ([from, to]) => `--mount=type=bind,source=${from},target=${to},readonly`,
  );
  await cluster.docker(
    ...['m1', 'service', 'create', '-d', '--name=web', '--constraint=node.role==manager', ...mounts],
    `--label=shoal.http.reuse=${reuse}`,
    ...[`--label=shoal.http.host=${HOST}`, 'web:1', '/nginx', '-e', 'stderr', '-c', '/nginx.conf'],
  );
}

/** Returns the address that Shoal's HAProxy uses for the task. */
async function taskTarget(cluster: E2eCluster): Promise<string> {
  const [task = ''] = await runningTasks(cluster, 'm1', 'web');
  const socket = join(ingressFolder(cluster.node(NODE)), WORKER_SOCKET);
  const servers = await askOnce(socket, 'show servers state', systemClock);
  const address = new RegExp(` ${task}\\w* (\\S+) `).exec(servers)?.[1];
  if (address === undefined) throw new Error(`HAProxy has no server for the task ${task}:\n${servers}`);
  return `${address}:${HTTP_PORT}`;
}
