import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { DEFAULT_ACCESS_PORT } from '#proto/types/access/login.ts';
import { SWARM_SETTINGS } from '#proto/types/settings/table.ts';
import { WIREGUARD_PORT } from '#proto/types/wireguard.ts';
import type { EngineClient } from '../engine-client.ts';
import { withProgress } from '../progress/waiting.ts';
import { openAccess } from './first-login.ts';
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
      hosts.filter(({ role }) => role === 'manager').map(({ server }) => server),
      opts,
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
