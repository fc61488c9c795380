/*
 * The inputs of the Engine API that Shoal does not apply. docs/reference/api.md lists them, and test/conformance/api checks that every
 * other input has a tested effect.
 *
 * An input is `?name` in the query, `?filters.key`, `header:Name`, `body` if that is no JSON object, or the path of a field,
 * in which `KEY` stands for any key of a map. Each value of an enumeration is an input of its own: `Field=value`.
 */

/** Inputs by operation, separated by white space. `a.{b,c}` stands for `a.b` and `a.c`; a final `*` matches any rest. */
export type Inputs = Readonly<Record<string, string>>;

export interface Exception {
  readonly inputs: Inputs;
  readonly reason: string;
}

/** Puts a prefix before each word of a text. */
export function below(prefix: string, text: string): string {
  return text.replaceAll(/\S+/g, (word) => prefix + word);
}

export function ofCreate(text: string): Inputs {
  return { 'POST /containers/create': text };
}

/** Returns fields of a container's settings for one network. */
export function ofEndpoint(text: string): Inputs {
  return {
    'POST /containers/create': below('NetworkingConfig.EndpointsConfig.KEY.', text),
    'POST /networks/{id}/connect': below('EndpointConfig.', text),
  };
}

export function ofService(text: string): Inputs {
  return { 'POST /services/create': text, 'POST /services/{id}/update': text };
}

/** Returns fields of the containers of a service. */
export function ofTask(text: string): Inputs {
  return ofService(below('TaskTemplate.ContainerSpec.', text));
}

/** Returns fields of the swarm's settings. */
export function ofSwarm(text: string): Inputs {
  return { 'POST /swarm/init': below('Spec.', text), 'POST /swarm/update': text };
}

const PLUGIN_OPERATIONS = [
  'GET /plugins/privileges',
  'POST /plugins/pull',
  'POST /plugins/create',
  'DELETE /plugins/{name}',
  ...['enable', 'disable', 'upgrade', 'set'].map((verb) => `POST /plugins/{name}/${verb}`),
];

/** Inputs that get an error. */
export const REFUSED: readonly Exception[] = [
  {
    inputs: {
      ...ofCreate(
        'HostConfig.{Isolation=process,Isolation=hyperv,Mounts.Type=npipe,IOMaximumIOps,IOMaximumBandwidth}',
      ),
      ...ofTask('Isolation={process,hyperv} Privileges.CredentialSpec.*'),
    },
    reason: 'Features of Windows.',
  },
  {
    inputs: ofCreate('HostConfig.LogConfig.Type={gelf,fluentd,awslogs,splunk,etwlogs}'),
    reason: 'Log drivers that Shoal does not have.',
  },
  { inputs: ofCreate('HostConfig.DeviceRequests.Options'), reason: 'CDI devices have no options.' },
  { inputs: ofCreate('HostConfig.StorageOpt'), reason: 'The files of a container have no quota.' },
  {
    inputs: {
      ...ofCreate('HostConfig.Mounts.Type=cluster'),
      'POST /volumes/create': 'ClusterVolumeSpec.*',
      'PUT /volumes/{name}': '*',
    },
    reason: 'Cluster (CSI) volumes are not implemented.',
  },
  {
    inputs: ofTask('Mounts.Type={cluster,npipe}'),
    reason: 'No node has such mounts. As in Docker, the service is created, and its tasks show the error.',
  },
  {
    inputs: {
      ...Object.fromEntries(PLUGIN_OPERATIONS.map((operation) => [operation, '*'])),
      ...ofService('TaskTemplate.{PluginSpec.*,NetworkAttachmentSpec.*,Runtime}'),
    },
    reason: 'Managed plugins are not implemented, and every task is a container.',
  },
  { inputs: { 'GET /images/search': '*' }, reason: 'Searching registries is not implemented.' },
  { inputs: { 'POST /build': '?squash' }, reason: 'Docker squashes layers only in experimental mode.' },
  {
    inputs: { 'POST /networks/create': 'IPAM.Driver' },
    reason: 'Address drivers other than `default` are not implemented.',
  },
  { inputs: { 'POST /secrets/create': 'Driver.*' }, reason: 'Secret drivers are not implemented.' },
  {
    inputs: {
      'POST /secrets/{id}/update': 'Name Data Driver.* Templating.*',
      'POST /configs/{id}/update': 'Name Data Templating.*',
    },
    reason: 'As in Docker, only labels can change.',
  },
  { inputs: ofSwarm('Name'), reason: 'As in Docker, every swarm is named `default`.' },
];

/** Inputs that are accepted and change nothing, also in Docker on Linux. */
export const WITHOUT_EFFECT: readonly Exception[] = [
  {
    inputs: {
      ...ofCreate('ArgsEscaped HostConfig.{CpuCount,CpuPercent,Isolation=default}'),
      'GET /containers/json': '?filters.isolation',
      ...ofTask('Isolation=default Configs.Runtime'),
    },
    reason: 'Settings for Windows.',
  },
  {
    inputs: { ...ofCreate('HostConfig.Mounts.Consistency'), ...ofTask('Mounts.Consistency') },
    reason: 'A setting for macOS.',
  },
  {
    inputs: {
      ...ofCreate('Attach{Stdin,Stdout,Stderr} OnBuild HostConfig.{ContainerIDFile,Cgroup}'),
      ...ofService('EndpointSpec.Ports.Name'),
      'POST /networks/create': 'IPAM.Options',
      'POST /secrets/create': 'Templating.Options',
      'POST /configs/create': 'Templating.Options',
      ...ofSwarm('CAConfig.ExternalCAs.Options'),
    },
    reason: 'Only stored, for clients to read.',
  },
  {
    inputs: ofTask('Privileges.SELinuxContext.*'),
    reason: 'Containers get no SELinux labels, as in Docker without `selinux-enabled`.',
  },
  {
    inputs: ofEndpoint(
      '{NetworkID,EndpointID,DNSNames,Gateway,IPAddress,IPPrefixLen,IPv6Gateway,GlobalIPv6*}',
    ),
    reason: 'Results of a start, not settings. Requests choose addresses by `IPAMConfig`.',
  },
  {
    inputs: {
      'POST /containers/{id}/update':
        'CgroupParent Blkio{WeightDevice,Device}* Device* Ulimits.* MemorySwappiness OomKillDisable Init CpuCount CpuPercent IOMaximum*',
    },
    reason:
      'Settings that cannot change. Clients send them because the body shares its type with that of a new container.',
  },
  {
    inputs: {
      'POST /commit':
        'Hostname Domainname Attach{Stdin,Stdout,Stderr} Tty OpenStdin StdinOnce Image NetworkDisabled',
    },
    reason: 'Settings that containers do not take from their image.',
  },
  {
    inputs: { 'POST /containers/{id}/start': '?detachKeys' },
    reason: 'Only the detach keys of an attach request count.',
  },
  { inputs: { 'GET /images/json': '?digests' }, reason: 'Digests are always listed.' },
  { inputs: { 'POST /build': 'header:Content-type' }, reason: 'The content tells the format of a context.' },
  {
    inputs: { 'POST /networks/{id}/disconnect': 'Force' },
    reason: 'No endpoint outlives its container, so none needs to be removed by force.',
  },
  { inputs: { 'GET /plugins': '?filters.*' }, reason: 'The list is empty without managed plugins.' },
];
