import type { ExecutionContext } from 'ava';
import { hostAddress } from '#deploy/local/lan.ts';
import { type E2eCluster, withCluster } from '../e2e/e2e-cluster.ts';
import { eventually } from '../wait-for.ts';
import { NameServer, type NameServerOpts } from './name-server.ts';

export const ZONE = 'shop.test';
export const HOST = `www.${ZONE}`;
export const MANAGERS = ['m1', 'm2', 'm3'];

export interface DnsCluster {
  readonly cluster: E2eCluster;
  readonly dns: NameServer;
  /** Returns the nodes whose addresses HOST has. */
  readonly listed: () => Promise<string[]>;
}

/** Runs a scenario on three managers that keep the records of HOST in a real name server. */
export function withDnsCluster(
  t: ExecutionContext,
  program: NameServerOpts['program'],
  scenario: (lab: DnsCluster) => Promise<void>,
): Promise<void> {
  return withCluster(t, { managers: MANAGERS.length, workers: 0 }, async (cluster) => {
    await using dns = await NameServer.start({ program, zones: [ZONE], address: hostAddress(cluster.lan) });
    const nameOf = (address: string): string =>
      cluster.nodes.find((node) => node.address === address)?.name ?? address;
    const listed = async (): Promise<string[]> => (await dns.values(HOST, 'A')).map(nameOf);
    await createRedirect(cluster, 'web', HOST);
    await cluster.shoal(
      'm1',
      ['dns', 'enable', 'rfc2136', '--server', dns.server, '--secret-file', '-', '--yes'],
      dns.keyFile,
    );
    await eventually(t, listed, MANAGERS);
    await scenario({ cluster, dns, listed });
  });
}

/** Creates a route that needs no task. */
async function createRedirect(cluster: E2eCluster, name: string, host: string): Promise<void> {
  const labels = [`--label=shoal.http.host=${host}`, '--label=shoal.http.redirect-to=new.test'];
  await cluster.docker(
    'm1',
    'service',
    'create',
    '-d',
    `--name=${name}`,
    '--replicas=0',
    '--no-resolve-image',
    ...labels,
    'localhost/none',
  );
}
