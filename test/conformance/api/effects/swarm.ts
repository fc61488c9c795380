import { runCommand } from '#deploy/local/lan.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { checkFilters, type Effect, effect } from './effect.ts';
import type { EffectLab } from './lab.ts';
import { serviceBody } from './services.ts';

interface Versioned {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Name: string };
}

/** Creates the swarm for the effects that follow it. */
export const SWARM_INIT = effect(
  'swarm init: the node uses the requested addresses, ports and pools',
  {
    'POST /swarm/init':
      'ListenAddr AdvertiseAddr DataPathAddr DataPathPort DefaultAddrPool SubnetSize Availability Spec.Labels',
  },
  async (t, lab) => {
    const { address, namespace } = lab.daemon;
    const inside = (...command: string[]) =>
      runCommand(['nsenter', `--net=/run/netns/${namespace}`, ...command]);
    await inside('ip', 'address', 'add', '192.0.2.7/32', 'dev', 'eth0');
    const ID = await lab.post<string>('/swarm/init', {
      ...{
        ListenAddr: '0.0.0.0:2400',
        AdvertiseAddr: address,
        DataPathAddr: '192.0.2.7',
        DataPathPort: 4800,
      },
      ...{
        DefaultAddrPool: ['10.73.0.0/16'],
        SubnetSize: 26,
        Availability: 'pause',
        Spec: { Labels: { a: 'b' } },
      },
    });
    const node = await lab.get<Versioned>(`/nodes/${ID}`);
    t.like(node, { Spec: { Availability: 'pause' }, ManagerStatus: { Addr: `${address}:2400` } });
    t.like(await lab.get('/networks/ingress'), { IPAM: { Config: [{ Subnet: '10.73.0.0/26' }] } });
    t.like(await lab.get('/swarm'), { Spec: { Labels: { a: 'b' } } });
    const showsVxlan = async () => /local 192\.0\.2\.7 .*dstport 4800/.test(await inside('ip', '-d', 'link'));
    await lab.post(
      `/nodes/${ID}/update`,
      { Role: 'manager', Availability: 'active' },
      { version: node.Version.Index },
    );
    await lab.post('/services/create', serviceBody({ EndpointSpec: { Ports: [{ TargetPort: 80 }] } }));
    await waitFor('the VXLAN device has the address and the port', showsVxlan);
  },
);

const SETTINGS = {
  Labels: { c: 'd' },
  TaskDefaults: { LogDriver: { Name: 'local', Options: { 'max-file': '2' } } },
};

const settings = effect(
  'swarm update: needs the current version; tasks get the default log driver',
  { 'POST /swarm/update': '?version Labels TaskDefaults.LogDriver.*' },
  async (t, lab) => {
    const version = (await lab.get<Versioned>('/swarm')).Version.Index;
    await lab.post('/swarm/update', SETTINGS, { version });
    await t.throwsAsync(lab.post('/swarm/update', SETTINGS, { version }), { message: /out of sequence/ });
    t.like(await lab.get('/swarm'), { Spec: SETTINGS });
    await lab.post(
      '/services/create',
      serviceBody({ TaskTemplate: { ContainerSpec: { Labels: { logged: '' } } } }),
    );
    const find = async () =>
      (await lab.get<{ Id: string }[]>('/containers/json', { filters: { label: ['logged'] } }))[0];
    const { Id } = await waitFor('the task runs', find);
    t.like(await lab.get(`/containers/${Id}/json`), {
      HostConfig: { LogConfig: { Type: 'local', Config: { 'max-file': '2' } } },
    });
  },
);

async function names(lab: EffectLab, path: string, filters: object): Promise<string[]> {
  return (await lab.get<Versioned[]>(path, { filters })).map(({ Spec }) => Spec.Name);
}

function filesEffect(path: '/secrets' | '/configs'): Effect {
  const inputs = {
    [`GET ${path}`]: '?filters.{id,label,name,names}',
    [`POST ${path}/create`]: 'Labels',
    [`POST ${path}/{id}/update`]: 'Labels ?version',
  };
  return effect(`${path}: are found by their names and current labels`, inputs, async (t, lab) => {
    const { ID } = await lab.post<Versioned>(`${path}/create`, {
      Name: 'key',
      Data: 'YQ==',
      Labels: { k: 'a' },
    });
    await lab.post(`${path}/create`, { Name: 'key2', Data: 'YQ==', Labels: { k: 'a' } });
    const { Index: version } = (await lab.get<Versioned>(`${path}/${ID}`)).Version;
    const update = () => lab.post(`${path}/${ID}/update`, { Name: 'key', Labels: { k: 'b' } }, { version });
    await update();
    await t.throwsAsync(update(), { message: /out of sequence/ });
    await checkFilters(t, (filters) => names(lab, path, filters), {
      ...{ id: [ID, 'key'], label: ['k=a', 'key2'] },
      ...{ name: ['key', 'key key2'], names: ['key', 'key'] },
    });
  });
}

const node = effect(
  'node update: the node is found by its new name',
  { 'POST /nodes/{id}/update': 'Name' },
  async (t, lab) => {
    const { ID, Version } = await lab.get<Versioned>('/nodes/self');
    await lab.post(
      `/nodes/${ID}/update`,
      { Name: 'named', Role: 'manager', Availability: 'active' },
      { version: Version.Index },
    );
    t.like(await lab.get('/nodes/named'), { ID });
  },
);

const ingress = effect(
  'ingress network: services can publish ports only with one',
  { 'POST /networks/create': 'Ingress' },
  async (t, lab) => {
    const publish = () =>
      lab.post('/services/create', serviceBody({ EndpointSpec: { Ports: [{ TargetPort: 80 }] } }));
    await lab.delete('/networks/ingress');
    await lab.post('/networks/create', { Name: 'plain', Driver: 'overlay', Ingress: false });
    await t.throwsAsync(publish(), { message: /ingress/ });
    const entry = { Name: 'entry', Driver: 'overlay', Ingress: true };
    await waitFor('the old network is gone', () => lab.post('/networks/create', entry));
    await t.notThrowsAsync(publish());
  },
);

/** Needs a swarm. */
export const SWARM: readonly Effect[] = [
  ingress,
  settings,
  node,
  filesEffect('/secrets'),
  filesEffect('/configs'),
];

/** Ends the swarm. */
export const SWARM_LEAVE = effect(
  'swarm leave: the last manager needs force',
  { 'POST /swarm/leave': '?force' },
  async (t, lab) => {
    await t.throwsAsync(lab.post('/swarm/leave'), { message: /--force/ });
    await lab.post('/swarm/leave', undefined, { force: 1 });
    t.like(await lab.get('/info'), { Swarm: { LocalNodeState: 'inactive' } });
  },
);
