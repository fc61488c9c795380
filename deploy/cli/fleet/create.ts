import { spawnSync } from 'node:child_process';
import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import { DEFAULT_ACCESS_PORT } from '#proto/types/access/login.ts';
import { SWARM_SETTINGS } from '#proto/types/settings/table.ts';
import { WIREGUARD_PORT } from '#proto/types/wireguard.ts';
import { consoleUrl } from '../access/browser.ts';
import { useContext } from '../access/docker-context.ts';
import { verifiedClient } from '../access/first-contact.ts';
import { contextNameOf, logIn } from '../access/login.ts';
import { settledStatus } from '../access/port.ts';
import { clientAt } from '../context.ts';
import { readContext } from '../endpoint.ts';
import type { EngineClient } from '../engine-client.ts';
import { withProgress } from '../progress/waiting.ts';
import { sshArguments } from '../ssh/ssh.ts';
import type { HostFacts } from './host-facts.ts';
import { Packages } from './packages.ts';
import { openServers, type Server } from './server.ts';
import {
  agreeOnPlan,
  type Host,
  installHosts,
  joinHosts,
  LISTEN_ADDR,
  readHosts,
  resumable,
  type SetupOpts,
} from './setup.ts';
import { awaitTunnels } from './tunnels.ts';

export interface CreateOpts extends SetupOpts {
  readonly user: string;
  readonly encrypt: boolean;
  readonly tunnelPort?: number;
  readonly acceptAcmeTerms: boolean;
}

const MANAGERS = 3;
const ANSWER_MS_MAX = 10_000;

/** `shoal cluster create`. */
export async function createCluster(names: readonly string[], opts: CreateOpts): Promise<void> {
  using stack = new DisposableStack();
  const packages = stack.use(new Packages(opts.package));
  const servers = await openServers(names, stack);
  const { client } = servers[0] as Server;
  const facts = await readHosts(servers, opts);
  const nodes = await nodesOfEarlierRun(client, facts[0] as HostFacts);
  const earlier = nodes.length > 0 ? await callApi(client, 'GET /shoal/wireguard') : undefined;
  const tunnelPort = opts.encrypt ? (opts.tunnelPort ?? earlier?.Port ?? WIREGUARD_PORT) : earlier?.Port;
  const { version, architectures } = packages;
  // Two managers would fail twice as often as one.
  const managers = servers.length < MANAGERS ? 1 : MANAGERS;
  const setup = {
    hosts: facts,
    nodes,
    managers,
    version,
    architectures,
    tunnelPort,
    accessPort: DEFAULT_ACCESS_PORT,
  };
  const hosts = await agreeOnPlan(servers, setup, opts);
  if (hosts === undefined) return;
  await resumable(async () => {
    await installHosts(hosts, packages);
    await withProgress('founding the cluster', found(hosts[0] as Host, opts));
    const isOn = earlier?.State === 'on' && earlier.Port === tunnelPort;
    if (opts.encrypt && !isOn) await callApi(client, 'POST /shoal/wireguard', { body: { Port: tunnelPort } });
    if (opts.encrypt && nodes.length === 0) await awaitTunnels(client);
    await joinHosts(hosts, client);
    if (opts.encrypt) await awaitTunnels(client);
    const proof = opts.encrypt
      ? ' A packet of full size has passed between all of them, encrypted by WireGuard.'
      : '';
    console.log(
      hosts.length === 1 ? 'The cluster has one node.' : `The ${hosts.length} nodes are ready.${proof}`,
    );
    await openAccess(
      client,
      hosts.filter(({ role }) => role === 'manager'),
      opts.user,
    );
  });
}

/** Returns none unless this command has founded the cluster of the first host. */
async function nodesOfEarlierRun(client: EngineClient, { member }: HostFacts): Promise<readonly NodeJson[]> {
  if (!member?.isManager) return [];
  const { Spec } = await callApi(client, 'GET /swarm');
  return Spec.Labels?.[SWARM_SETTINGS.founder.label] === undefined ? [] : await callApi(client, 'GET /nodes');
}

async function found(
  { server: { client }, facts, action }: Host,
  { acceptAcmeTerms }: CreateOpts,
): Promise<void> {
  const terms = acceptAcmeTerms && { [SWARM_SETTINGS.acmeAcceptsTerms.label]: 'true' };
  if (action === 'found') {
    const Spec = { Labels: { [SWARM_SETTINGS.founder.label]: facts.hostname } };
    await callApi(client, 'POST /swarm/init', {
      body: { AdvertiseAddr: facts.address, ListenAddr: LISTEN_ADDR, Spec },
    });
  }
  if (!terms) return;
  const { Spec, Version } = await callApi(client, 'GET /swarm');
  if (Spec.Labels?.[SWARM_SETTINGS.acmeAcceptsTerms.label] === 'true') return;
  await callApi(client, 'POST /swarm/update', {
    query: { version: Version.Index },
    body: { ...Spec, Labels: { ...Spec.Labels, ...terms } },
  });
}

/** Turns the port for users on, and logs in at the first manager that this machine reaches. */
async function openAccess(client: EngineClient, managers: readonly Host[], user: string): Promise<void> {
  const Hosts = managers.map(({ server }) => hostNameOf(server));
  const { Enabled } = await callApi(client, 'GET /shoal/access/port');
  if (!Enabled) await callApi(client, 'POST /shoal/access/port/enable', { body: { Hosts, User: user } });
  const { Port, Fingerprint = '' } = await withProgress(
    'waiting for the managers to listen',
    settledStatus(client),
  );
  const addresses = Hosts.map((host) => `${host.includes(':') ? `[${host}]` : host}:${Port}`);
  const tries = addresses.map((address) => verifiedClient(address, Fingerprint).then(() => address));
  const results = await withProgress('connecting to the managers', Promise.allSettled(tries));
  const address = results.find((result) => result.status === 'fulfilled')?.value;
  if (address === undefined)
    return explainNoLogin((managers[0] as Host).facts.name, (results[0] as PromiseRejectedResult).reason);
  const context = contextNameOf(address);
  if (await isLoggedIn(context)) useContext(context, process.env);
  else {
    const { Invitation } = await callApi(client, 'POST /shoal/access/port/enable', { body: { User: user } });
    await logIn(address, { invitation: Invitation?.Code ?? '', use: true });
  }
  console.log(`\nConsole:      ${consoleUrl(address)} ("shoal console" logs your browser in)`);
  console.log(`Fingerprint:  ${Fingerprint}\nNext:         shoal deploy`);
}

/** Returns the name or address to which `ssh` connects, which ssh_config may have under another name. */
function hostNameOf({ target }: Server): string {
  const { stdout } = spawnSync('ssh', sshArguments(target, [], ['-G']), { encoding: 'utf8' });
  return (/^hostname (\S+)$/m.exec(stdout ?? '')?.[1] ?? target.host).toLowerCase();
}

async function isLoggedIn(context: string): Promise<boolean> {
  if (readContext(context, process.env) === undefined) return false;
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  return await callApi(clientAt(context), 'GET /shoal/access/whoami', { signal }).then(
    () => true,
    () => false,
  );
}

/** Behind a jump host, the cluster is of use without a login. */
function explainNoLogin(host: string, error: unknown): void {
  if (codeOf(error) !== 'UNAVAILABLE') throw error;
  console.error(
    `Warning: there is no login and no console: ${messageOf(error)}. Allow the port and run this command again, or work through SSH:`,
  );
  console.log(`\n    export SHOAL_HOST=ssh://${host.replace(/^ssh:\/\//, '')}\n    shoal deploy`);
}
