import { isEmptyJson } from '#proto/api/specs/fields.ts';
import { durationOf } from '#proto/text/plans/file-units.ts';
import type { ContainerSpec, Healthcheck, Mount, SecretOrConfigReference } from '#proto/types/specs.ts';
import { type Compose, filled, given, type Report } from '../../cli/compose/json.ts';
import { type Keys, ownLabels, type StackKeys } from './stack-names.ts';

/** Settings for which `docker stack deploy` has no key, or ignores it. */
const WITHOUT_KEY = [
  'groups',
  'privileges',
  'privileged',
  'devices',
  'deviceCgroupRules',
  'shmSize',
  'pidMode',
  'ipcMode',
  'securityOpt',
  'cgroupnsMode',
  'umask',
] as const satisfies readonly (keyof ContainerSpec)[];

const FILE_MODE = 0o444;

/** Converts the settings of a service's containers. */
export function composeContainer(container: ContainerSpec, keys: StackKeys, report: Report): Compose {
  reportWithoutKey(container, report);
  return {
    entrypoint: container.command,
    command: container.args,
    hostname: container.hostname,
    working_dir: container.dir,
    user: container.user,
    environment: container.env && Object.fromEntries(container.env.map(variableOf)),
    labels: ownLabels(container.labels),
    init: container.init,
    tty: container.tty,
    stdin_open: container.openStdin,
    read_only: container.readOnly,
    stop_signal: container.stopSignal,
    stop_grace_period: durationOf(container.stopGracePeriodNs),
    healthcheck: healthcheckOf(container.healthcheck),
    extra_hosts: container.hosts?.flatMap(extraHosts),
    dns: container.dns?.nameservers,
    dns_search: container.dns?.search,
    isolation: container.isolation,
    sysctls: container.sysctls,
    cap_add: container.capabilityAdd,
    cap_drop: container.capabilityDrop,
    ulimits:
      container.ulimits &&
      Object.fromEntries(container.ulimits.map(({ name, soft, hard }) => [name, { soft, hard }])),
    oom_score_adj: container.oomScoreAdj,
    volumes: filled((container.mounts ?? []).flatMap((mount) => composeMount(mount, keys.volumes, report))),
    secrets: container.secrets?.map((reference) => referenceEntry(reference, keys.secrets)),
    configs: container.configs?.map((reference) => referenceEntry(reference, keys.configs)),
  };
}

function reportWithoutKey(container: ContainerSpec, report: Report): void {
  for (const key of WITHOUT_KEY)
    if (!isEmptyJson(container[key]))
      report(`${key} ${JSON.stringify(container[key])}: stack files have no key for it`);
  if (container.dns?.options)
    report(`DNS options ${container.dns.options}: stack files have no key for them`);
}

/** Converts `KEY=value`. A variable without a value is unset in the container. */
function variableOf(text: string): readonly [key: string, value: string | null] {
  const at = text.indexOf('=');
  return at < 0 ? [text, null] : [text.slice(0, at), text.slice(at + 1)];
}

/** Converts a line of /etc/hosts, `ADDRESS NAME…`, to `NAME:ADDRESS` items. */
function extraHosts(line: string): string[] {
  const [address = '', ...names] = line.trim().split(/\s+/);
  return names.map((name) => `${name}:${address}`);
}

function healthcheckOf(check: Healthcheck | undefined): Compose | undefined {
  if (check === undefined) return undefined;
  if (check.test?.[0] === 'NONE') return { disable: true };
  return given({
    test: check.test,
    interval: durationOf(check.intervalNs),
    timeout: durationOf(check.timeoutNs),
    start_period: durationOf(check.startPeriodNs),
    start_interval: durationOf(check.startIntervalNs),
    retries: check.retries,
  });
}

/** Converts a reference to a secret or config, to the key alone if all other fields have their defaults. */
function referenceEntry({ name, target }: SecretOrConfigReference, keys: Keys): string | Compose {
  const source = keys.get(name) ?? name;
  const { name: path = source, uid = '0', gid = '0', mode = FILE_MODE } = target ?? {};
  if (path === source && uid === '0' && gid === '0' && mode === FILE_MODE) return source;
  return { source, target: path, uid, gid, mode };
}

/** Converts a mount to an item of `volumes`. Returns nothing for a type that stack files do not have. */
function composeMount(mount: Mount, volumes: Keys, report: Report): Compose[] {
  const { type, source, target, readOnly, consistency } = mount;
  if (type !== 'bind' && type !== 'volume' && type !== 'tmpfs') {
    report(
      `the ${type} mount at ${target}: it is left out, because Shoal's stacks have no mounts of this type`,
    );
    return [];
  }
  const { propagation, ...bindRest } = mount.bind ?? {};
  const { sizeBytes, ...tmpfsRest } = mount.tmpfs ?? {};
  for (const [option, value] of Object.entries({ ...bindRest, ...tmpfsRest }))
    if (!isEmptyJson(value)) report(`${option} of the mount at ${target}: stack files have no key for it`);
  const item = {
    type,
    source: type === 'volume' ? volumes.get(source ?? '') : source,
    target,
    read_only: readOnly,
    consistency,
    bind: given({ propagation }),
    volume: given({ nocopy: mount.volume?.noCopy, subpath: mount.volume?.subpath }),
    tmpfs: given({ size: sizeBytes }),
  };
  return [given(item) ?? {}];
}
