import { ofCreate, ofEndpoint } from '#deploy/package/manual/api-inputs.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { checkFilters, type Effect, effect, LONG_AGO } from './effect.ts';
import type { EffectLab } from './lab.ts';

const on = (NetworkMode: string): { HostConfig: object } => ({ HostConfig: { NetworkMode } });

const settings = effect(
  'networks: containers get the addresses, routes and options of their network',
  {
    'POST /networks/create':
      'Name Driver Internal EnableIPv6 Options IPAM.Config.{Subnet,IPRange,Gateway,AuxiliaryAddresses}',
  },
  async (t, lab) => {
    const ipv4 = { Subnet: '10.71.0.0/16', IPRange: '10.71.5.0/24', Gateway: '10.71.0.9' };
    const Config = [
      { ...ipv4, AuxiliaryAddresses: { a: '10.71.5.0', b: '10.71.5.1' } },
      { Subnet: 'fd71::/64' },
    ];
    const Options = { 'com.docker.network.driver.mtu': '1300' };
    await lab.post('/networks/create', {
      Name: 'chosen',
      Driver: 'bridge',
      EnableIPv6: true,
      IPAM: { Config },
      Options,
    });
    const shown = await lab.shell('ip address show eth0; ip route', on('chosen'));
    t.regex(shown, /mtu 1300 .*inet 10\.71\.5\.2\/16 .*inet6 fd71::.*default via 10\.71\.0\.9 /s);
    await lab.post('/networks/create', { Name: 'closed', Internal: true });
    t.notRegex(await lab.shell('ip route', on('closed')), /default/);
    await t.throwsAsync(lab.post('/networks/create', { Name: 'x', Driver: 'macvlan' }), {
      message: /macvlan network needs/,
    });
  },
);

/** Starts two containers on the default bridge. One joins the network when it is created, the other by a request to connect. */
async function joinBothWays(
  lab: EffectLab,
  network: string,
  endpoint: (index: number) => object,
): Promise<string[]> {
  const EndpointsConfig = { bridge: {}, [network]: endpoint(0) };
  const created = await lab.start({ ...on('bridge'), NetworkingConfig: { EndpointsConfig } });
  const Container = await lab.start(on('bridge'));
  await lab.post(`/networks/${network}/connect`, { Container, EndpointConfig: endpoint(1) });
  return [created, Container];
}

const endpoints = effect(
  'endpoints: a container has the addresses and names that it asks for, until it is disconnected',
  {
    ...ofEndpoint('IPAMConfig.{IPv4Address,IPv6Address,LinkLocalIPs} MacAddress Aliases Links'),
    'POST /networks/{id}/connect': 'Container EndpointConfig.{IPAMConfig.*,MacAddress,Aliases,Links}',
    'POST /networks/{id}/disconnect': 'Container',
  },
  async (t, lab) => {
    const Config = [{ Subnet: '10.72.0.0/24' }, { Subnet: 'fd72::/64' }];
    await lab.post('/networks/create', { Name: 'joined', EnableIPv6: true, IPAM: { Config } });
    const peer = await lab.start(on('joined'), { name: 'peer' });
    const ids = await joinBothWays(lab, 'joined', (index) => ({
      IPAMConfig: {
        IPv4Address: `10.72.0.5${index}`,
        IPv6Address: `fd72::5${index}`,
        LinkLocalIPs: [`169.254.1.5${index}`],
      },
      ...{ MacAddress: `02:00:00:00:00:5${index}`, Aliases: [`alias${index}`], Links: ['peer:linked'] },
    }));
    for (const [index, id] of ids.entries()) {
      const shown = await lab.exec(id, 'ip address');
      for (const start of ['02:00:00:00:00:5', '10.72.0.5', 'fd72::5', '169.254.1.5'])
        t.true(shown.includes(start + index), shown);
      t.regex(await lab.exec(peer, `nslookup -type=a alias${index}.`), new RegExp(`10.72.0.5${index}`));
      t.regex(await lab.exec(id, 'nslookup -type=a linked.'), /10\.72\.0\.2\b/);
    }
    await lab.post('/networks/joined/disconnect', { Container: peer });
    t.notRegex(await lab.exec(peer, 'ip address'), /10\.72\./);
  },
);

const endpointOptions = effect(
  'endpoints: the priority chooses the default route, and options name the interface',
  ofEndpoint('GwPriority DriverOpts'),
  async (t, lab) => {
    await lab.post('/networks/create', { Name: 'preferred' });
    const endpoint = { GwPriority: 5, DriverOpts: { 'com.docker.network.endpoint.ifname': 'named0' } };
    for (const id of await joinBothWays(lab, 'preferred', () => endpoint))
      t.regex(await lab.exec(id, 'ip route'), /^default via \S+ dev named0/m);
  },
);

const configuration = effect(
  'networks: take their settings from a configuration, which can turn IPv4 off',
  { 'POST /networks/create': 'ConfigOnly ConfigFrom.Network EnableIPv4' },
  async (t, lab) => {
    const IPAM = { Config: [{ Subnet: 'fd73::/64' }] };
    await lab.post('/networks/create', {
      Name: 'plan',
      ConfigOnly: true,
      EnableIPv4: false,
      EnableIPv6: true,
      IPAM,
    });
    await lab.post('/networks/create', { Name: 'planned', ConfigFrom: { Network: 'plan' } });
    t.regex(
      await lab.shell('ip -o address show eth0 scope global', on('planned')),
      /^\S+ eth0 +inet6 fd73::.*$/,
    );
  },
);

const ports = effect(
  'ports: are published at the requested address and port, or at any',
  ofCreate('HostConfig.{PortBindings.KEY.HostIp,PortBindings.KEY.HostPort,PublishAllPorts}'),
  async (t, lab) => {
    const { address } = lab.daemon;
    const PortBindings = {
      '80/tcp': [
        { HostIp: address, HostPort: '8082' },
        { HostIp: '127.0.0.1', HostPort: '8083' },
      ],
    };
    const id = await lab.start({
      ...{
        Cmd: ['sh', '-c', 'httpd -p 81 -h /data; httpd -f -p 80 -h /data'],
        ExposedPorts: { '81/tcp': {} },
      },
      HostConfig: { NetworkMode: 'bridge', PortBindings, PublishAllPorts: true },
    });
    type Published = { NetworkSettings: { Ports: { '81/tcp': [{ HostPort: string }] } } };
    const [{ HostPort }] = (await lab.get<Published>(`/containers/${id}/json`)).NetworkSettings.Ports[
      '81/tcp'
    ];
    const ask = (port: string) => fetch(`http://${address}:${port}/from-image`);
    for (const port of ['8082', HostPort]) t.like(await waitFor('an answer', () => ask(port)), { ok: true });
    await t.throwsAsync(ask('8083'));
  },
);

const list = effect(
  'networks: filters select those to list and to prune',
  {
    'POST /networks/create': 'Labels',
    'GET /networks': '?filters.{dangling,driver,id,label,name,scope,type}',
    'POST /networks/prune': '?filters.{until,label,label!}',
  },
  async (t, lab) => {
    const create = (Name: string) =>
      lab.post<{ Id: string }>('/networks/create', { Name, Labels: { n: Name } });
    const { Id } = await create('na');
    for (const name of ['nb', 'nc', 'nd']) await create(name);
    await lab.start(on('na'));
    const names = async (filters: object): Promise<string[]> =>
      (await lab.get<{ Name: string }[]>('/networks', { filters: { label: ['n'], ...filters } })).map(
        ({ Name }) => Name,
      );
    await checkFilters(t, names, {
      ...{ dangling: ['false', 'na'], id: [Id, 'na'], label: ['n=nb', 'nb'], name: ['^n[ab]$', 'na nb'] },
      ...{ driver: ['host', ''], scope: ['swarm', ''], type: ['builtin', ''] },
    });
    const prune = async (filters: object): Promise<string[]> => {
      const query = { filters: { label: ['n'], ...filters } };
      return (
        (await lab.post<{ NetworksDeleted: string[] | null }>('/networks/prune', undefined, query))
          .NetworksDeleted ?? []
      );
    };
    await checkFilters(t, prune, { until: [LONG_AGO, ''], label: ['n=nb', 'nb'], 'label!': ['n=nc', 'nd'] });
  },
);

export const NETWORKS: readonly Effect[] = [settings, configuration, endpoints, endpointOptions, ports, list];
