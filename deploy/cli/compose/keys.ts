import type { NoticeLevel } from '#proto/api/stacks.ts';

/*
 * What becomes of each key of the Compose specification. The translation reports the keys that this table warns of or refuses,
 * and docs/reference/compose.md prints it.
 */

export type Verdict = 'translated' | 'warned' | 'refused';

export interface KeyRule {
  /** The path of the object that has the keys; `*` stands for a name, and lists do not count. */
  readonly parent: string;
  readonly keys: readonly string[];
  readonly verdict: Verdict;
  /** The effect, or the reason and the way out. */
  readonly note: string;
  /** Whether the rule also covers the keys below these. */
  readonly coversChildren: boolean;
  /** For the verdict `warned`. */
  readonly level?: NoticeLevel;
}

type Row = Omit<KeyRule, 'parent'>;

function row(verdict: Verdict, coversChildren: boolean): (keys: string, note?: string) => Row {
  return (keys, note = '') => ({ keys: keys.split(' '), verdict, note, coversChildren });
}

const translated = row('translated', false);
const warned = row('warned', true);
const refused = row('refused', true);

/** The application does not miss these keys. */
function needless(keys: string, note: string): Row {
  return { ...warned(keys, note), level: 'detail' };
}

/** Whatever relies on these keys fails. */
function broken(keys: string, note: string): Row {
  return { ...warned(keys, note), level: 'broken' };
}

/** jobs.ts turns what is below these keys into services, whose keys are then checked. */
function asJobs(keys: string, note: string): Row {
  return row('translated', true)(keys, note);
}

/** Compose applies these keys before it prints the model. */
function resolved(keys: string): Row {
  return row('translated', true)(keys, 'applied by Compose');
}

const SERVICE = 'services.*';
const NO_MODELS = 'Shoal has no model runner: run the model as a service';
const NO_SECRET_DRIVERS = 'secret drivers are not implemented: use `file` or `environment`';
const FIXED_ADDRESS = 'each task gets an address of its own: reach the service by its name';

const SERVICE_KEYS: readonly Row[] = [
  resolved('extends env_file label_file profiles'),
  translated('image command entrypoint working_dir user group_add hostname init tty stdin_open read_only'),
  translated('stop_signal stop_grace_period sysctls cap_add cap_drop privileged cgroup isolation shm_size'),
  translated('oom_score_adj device_cgroup_rules dns dns_opt dns_search extra_hosts umask'),
  translated(
    'environment',
    "Swarm's templates such as `{{.Task.Slot}}` are expanded; other text with `{{` stays as it is",
  ),
  translated(
    'labels',
    'labels of the containers; those of the service are `deploy.labels`; [`shoal.http.*`](../guides/https.md) and [network rules](../concepts/isolation.md#rules-of-a-service) count in both',
  ),
  translated('restart', '`unless-stopped` means `always`; for the default, see above'),
  asJobs(
    'pre_start',
    '[a job for each hook](../guides/migrations.md#run-a-migration-in-pre_start); `per_replica: true` is refused',
  ),
  translated('scale', 'the number of replicas'),
  translated('container_name links', 'further names of the service in its networks'),
  translated(
    'expose',
    'all ports are open to the services of the same network; a single one is the default port of routes',
  ),
  translated(
    'network_mode',
    '`host`, `none`, `bridge`, a network, or [another service of the file](../concepts/services.md#sharing-the-network-of-another-service)',
  ),
  translated('pid ipc', 'also those of another service of the file'),
  translated('security_opt', 'a seccomp profile is read from its file'),
  translated('tmpfs', 'with the options `size`, `mode`, `ro` and `exec`; others are warned of'),
  translated('volumes_from', "the other service's `volumes`, but not those that only its image declares"),
  translated(
    'cpus cpu_quota cpu_period mem_limit memswap_limit mem_swappiness pids_limit',
    'limits of each task',
  ),
  translated('mem_reservation', 'a task starts only on a node that has this much memory unreserved'),
  translated('platform', 'tasks run only on nodes of this platform'),
  translated('runtime', '`nvidia` means `gpus: all`; others than `runc` and `crun` are refused'),
  translated(
    'pull_policy pull_refresh_after',
    '[when the registry is asked](../guides/deploy.md#pulling-images); by default in each deployment',
  ),
  needless('attach develop', 'only commands of Docker Compose use it'),
  warned('annotations', 'tasks have no annotations: use `labels`'),
  warned('cpu_shares cpuset cpu_rt_period cpu_rt_runtime', 'services do not have this setting: use `cpus`'),
  warned('cpu_count cpu_percent', 'it is a setting of Windows: use `cpus`'),
  warned('blkio_config cgroup_parent storage_opt', 'services do not have this setting'),
  warned('oom_kill_disable', 'services do not have this setting: use `oom_score_adj`'),
  warned('domainname', 'services do not have this setting: write the full name in `hostname`'),
  warned(
    'uts',
    "each task has a hostname of its own: for the node's, write `hostname: '{{.Node.Hostname}}'`",
  ),
  needless('userns_mode', "tasks always run in the node's user namespace"),
  warned('mac_address', FIXED_ADDRESS),
  warned('external_links', 'services of a shared network are reached by their own names'),
  refused(
    'use_api_socket',
    'tasks get no credentials of the client: set the label shoal.api, and use a secret',
  ),
  refused('credential_spec', 'it is a setting of Windows: remove it'),
  refused('provider', 'only Docker Compose runs providers: create the resource before the deployment'),
  refused('models', NO_MODELS),
];

const UPDATE_KEYS: readonly Row[] = [
  translated('parallelism delay failure_action monitor max_failure_ratio'),
  translated(
    'order',
    'the default is `start-first` for a service that [serves requests](../guides/updates.md#update-order), if two tasks can run at once',
  ),
];

const GPU_KEYS: readonly Row[] = [
  translated('driver count device_ids capabilities', 'devices of CDI, such as `nvidia.com/gpu=all`'),
  warned('options', 'devices of CDI have no options'),
];

const HOOK_KEYS: readonly Row[] = [
  translated('command user privileged working_dir environment', 'see [hooks](../concepts/services.md#hooks)'),
];

/** Compose replaces the old form `external.name` by `name`. */
const OBJECT_KEYS: Row = { ...translated('name labels external'), coversChildren: true };

/** By the path of the parent. A key that is a parent here is translated. */
const ROWS: Readonly<Record<string, readonly Row[]>> = {
  '': [
    translated('name', 'the name of the stack'),
    resolved('version include'),
    asJobs('jobs', '[cron jobs, and jobs that you start by hand](../guides/cron-jobs.md#jobs-of-compose)'),
    refused('models', NO_MODELS),
  ],
  [SERVICE]: SERVICE_KEYS,
  [`${SERVICE}.build`]: [
    translated('context dockerfile dockerfile_inline args target labels tags platforms additional_contexts'),
    translated(
      'cache_from cache_to no_cache no_cache_filter pull network extra_hosts shm_size ssh privileged entitlements',
    ),
    translated('isolation provenance sbom', 'only `default` and `false`; other values are refused'),
  ],
  [`${SERVICE}.build.secrets`]: [
    translated('source target'),
    warned('uid gid mode', 'set it in the Dockerfile, with `RUN --mount=type=secret`'),
  ],
  [`${SERVICE}.build.ulimits.*`]: [translated('soft hard')],
  [`${SERVICE}.configs`]: [translated('source target uid gid mode')],
  [`${SERVICE}.secrets`]: [translated('source target uid gid mode')],
  [`${SERVICE}.depends_on.*`]: [
    translated(
      'condition',
      'the order of a deployment; `service_completed_successfully` makes the other service a job',
    ),
    translated('required', 'a service that no active profile has is not waited for'),
    translated(
      'restart',
      'the service [restarts](../guides/everyday.md#restart-a-service) after the other one is restarted or updated',
    ),
  ],
  [`${SERVICE}.deploy`]: [translated('mode replicas endpoint_mode labels')],
  [`${SERVICE}.deploy.placement`]: [translated('constraints max_replicas_per_node')],
  [`${SERVICE}.deploy.placement.preferences`]: [translated('spread')],
  [`${SERVICE}.deploy.resources.limits`]: [translated('cpus memory pids')],
  [`${SERVICE}.deploy.resources.reservations`]: [translated('cpus memory')],
  [`${SERVICE}.deploy.resources.reservations.devices`]: GPU_KEYS,
  [`${SERVICE}.deploy.resources.reservations.generic_resources.discrete_resource_spec`]: [
    translated('kind value'),
  ],
  [`${SERVICE}.deploy.restart_policy`]: [
    translated('condition delay max_attempts window', 'instead of `restart`'),
  ],
  [`${SERVICE}.deploy.update_config`]: UPDATE_KEYS,
  [`${SERVICE}.deploy.rollback_config`]: UPDATE_KEYS,
  [`${SERVICE}.devices`]: [translated('source target permissions', 'a path, or a name of CDI')],
  [`${SERVICE}.gpus`]: GPU_KEYS,
  [`${SERVICE}.healthcheck`]: [
    translated('test disable interval timeout retries start_period start_interval'),
  ],
  [`${SERVICE}.logging`]: [
    translated('driver options', "a driver that Shoal lacks is warned of, and the node's is used"),
  ],
  [`${SERVICE}.networks.*`]: [
    translated('aliases driver_opts use_service_name_alias'),
    broken('ipv4_address ipv6_address link_local_ips', FIXED_ADDRESS),
    warned('mac_address', FIXED_ADDRESS),
    warned('interface_name priority gw_priority', 'the node chooses the interfaces and routes of a task'),
  ],
  [`${SERVICE}.ports`]: [
    translated('target published protocol mode name'),
    translated('host_ip', 'a loopback address is that of each node; other addresses are refused'),
    needless('app_protocol', 'ports are balanced by connection, whatever their protocol'),
  ],
  [`${SERVICE}.post_start`]: HOOK_KEYS,
  [`${SERVICE}.pre_stop`]: HOOK_KEYS,
  [`${SERVICE}.ulimits.*`]: [translated('soft hard')],
  [`${SERVICE}.volumes`]: [
    translated('source', 'a path of the project becomes a config, an image or a volume'),
    translated('type target read_only consistency'),
  ],
  [`${SERVICE}.volumes.bind`]: [
    translated('propagation create_host_path recursive'),
    needless('selinux', 'Shoal does not change the SELinux labels of files'),
  ],
  [`${SERVICE}.volumes.volume`]: [translated('nocopy subpath labels')],
  [`${SERVICE}.volumes.tmpfs`]: [translated('size mode')],
  [`${SERVICE}.volumes.image`]: [translated('subpath')],
  'networks.*': [
    OBJECT_KEYS,
    translated('driver', '`bridge` becomes `overlay`, which spans the nodes'),
    translated(
      'driver_opts',
      'those of the driver `bridge` are warned of; its `host_binding_ipv4` is the default `host_ip`',
    ),
    translated('internal attachable enable_ipv6'),
    translated('enable_ipv4', '`false` is refused'),
  ],
  'networks.*.ipam': [translated('driver options')],
  'networks.*.ipam.config': [translated('subnet gateway ip_range aux_addresses')],
  'volumes.*': [OBJECT_KEYS, translated('driver driver_opts')],
  'secrets.*': [
    OBJECT_KEYS,
    translated('file environment template_driver'),
    refused('driver driver_opts', NO_SECRET_DRIVERS),
  ],
  'configs.*': [OBJECT_KEYS, translated('file environment content template_driver')],
};

export const KEY_RULES: readonly KeyRule[] = Object.entries(ROWS).flatMap(([parent, rows]) =>
  rows.map((each) => ({ parent, ...each })),
);

export function joinKeys(parent: string, key: string): string {
  return parent === '' ? key : `${parent}.${key}`;
}

const RULE_BY_PATH = new Map(
  KEY_RULES.flatMap((rule) => rule.keys.map((key) => [joinKeys(rule.parent, key), rule] as const)),
);

const PARENTS = new Set(
  Object.keys(ROWS).flatMap((path) =>
    path.split('.').map((_key, at, keys) => keys.slice(0, at + 1).join('.')),
  ),
);

/** Returns the rule of a path such as `services.*.ports.mode`. */
export function ruleOf(path: string): KeyRule | undefined {
  return RULE_BY_PATH.get(path);
}

/** Whether the keys below this path have rules of their own. */
export function isParent(path: string): boolean {
  return PARENTS.has(path);
}
