import type { ApiCall } from './description.ts';
import { serviceBody } from './effects/services.ts';

/** A request with one refused input, and the error that it gets. */
export interface Refusal extends ApiCall {
  readonly message: RegExp;
  /** The request succeeds, and the task of its service shows the error. */
  readonly byTask?: true;
}

const post = (path: string, body: unknown, message: RegExp, query = {}): Refusal => ({
  line: `POST ${path}`,
  ...{ body, query, message },
});

const host = (HostConfig: object, message: RegExp): Refusal =>
  post('/containers/create', { Image: 'box', Cmd: ['true'], HostConfig }, message);

/** The version of an update is replaced by that of its object. */
const UPDATE = { version: 0 };

function service(TaskTemplate: Readonly<Record<string, unknown>>, message: RegExp): Refusal[] {
  const body = serviceBody({ TaskTemplate });
  return [post('/services/create', body, message), post('/services/probe/update', body, message, UPDATE)];
}

const task = (ContainerSpec: object, message: RegExp): Refusal[] => service({ ContainerSpec }, message);

function mountOfTask(Type: string, message: RegExp): Refusal[] {
  const Mounts = [{ Type, Source: 'a', Target: '/m' }];
  return task({ Mounts }, message).map((refusal) => ({ ...refusal, byTask: true }));
}

const FILE_CHANGES = [{ Name: 'other' }, { Data: 'Yg==' }, { Templating: { Name: 'golang' } }];

/** Needs a swarm with a secret and a config named `fixed`. */
export const REFUSALS: readonly Refusal[] = [
  ...['process', 'hyperv'].flatMap((Isolation) => [
    host({ Isolation }, /invalid isolation/),
    ...task({ Isolation }, /invalid isolation/),
  ]),
  ...['npipe', 'cluster'].map((Type) =>
    host({ Mounts: [{ Type, Source: 'a', Target: '/m' }] }, /mount type unknown/),
  ),
  ...['gelf', 'fluentd', 'awslogs', 'splunk', 'etwlogs'].map((Type) =>
    host({ LogConfig: { Type } }, new RegExp(Type)),
  ),
  host({ IOMaximumIOps: 1 }, /IO/),
  host({ IOMaximumBandwidth: 1 }, /IO/),
  host({ DeviceRequests: [{ Driver: 'cdi', Options: { a: 'b' } }] }, /unexpected options/),
  host({ StorageOpt: { size: '1G' } }, /--storage-opt/),
  post('/volumes/create', { ClusterVolumeSpec: { Group: 'a' } }, /cluster volumes/),
  { line: 'PUT /volumes/a', message: /cluster volumes/ },
  { line: 'GET /images/search', message: /searching registries/ },
  post('/build', undefined, /squash/, { squash: 1 }),
  { line: 'GET /plugins/privileges', message: /plugins are not implemented/ },
  ...['pull', 'create'].map((verb) => post(`/plugins/${verb}`, {}, /plugins are not implemented/)),
  { line: 'DELETE /plugins/a', message: /plugin "a" not found/ },
  ...['enable', 'disable', 'upgrade', 'set'].map((verb) =>
    post(`/plugins/a/${verb}`, {}, /plugin "a" not found/),
  ),
  ...['bridge', 'overlay'].map((Driver) =>
    post('/networks/create', { Name: 'a', Driver, IPAM: { Driver: 'other' } }, /address driver|IPAM/),
  ),
  ...task({ Privileges: { CredentialSpec: { File: 'a' } } }, /credential specs/),
  ...service({ PluginSpec: { Name: 'a' } }, /plugins/),
  ...service({ NetworkAttachmentSpec: { ContainerID: 'a' } }, /only attach to a network/),
  ...service({ Runtime: 'plugin' }, /runtime "plugin"/),
  ...mountOfTask('cluster', /CSI volume/),
  ...mountOfTask('npipe', /mount type unknown/),
  post('/secrets/create', { Name: 'a', Driver: { Name: 'vault' } }, /secret drivers/),
  post('/secrets/fixed/update', { Driver: { Name: 'vault' } }, /secret drivers/, UPDATE),
  ...['secrets', 'configs'].flatMap((kind) =>
    FILE_CHANGES.map((change) => post(`/${kind}/fixed/update`, change, /only updates to Labels/, UPDATE)),
  ),
  post('/swarm/update', { Name: 'other' }, /must be named "default"/, UPDATE),
];

/** Needs a node outside of a swarm. */
export const INIT_REFUSALS: readonly Refusal[] = [
  post('/swarm/init', { AdvertiseAddr: '127.0.0.1', Spec: { Name: 'other' } }, /must be named "default"/),
];
