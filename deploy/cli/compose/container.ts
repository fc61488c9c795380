import { resolve } from 'node:path';
import { messageOf } from '#proto/base/errors.ts';
import { decodeText } from '#proto/base/text.ts';
import { splitSecurityOption } from '#proto/types/container-rules.ts';
import { TASK_SETTINGS } from '#proto/types/settings/task-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { expandTemplate } from '#proto/types/task-template.ts';
import { filled, given, type Compose as Json } from './json.ts';
import type { ComposeHealthcheck, ComposeHook, ComposeService } from './model.ts';
import { type ServiceContext, withStackLabel } from './project.ts';
import { containerLabelsOf } from './route-labels.ts';
import { readFile } from './secrets-and-configs.ts';
import { compareText, readBytes, readInteger, readMode, readNanoseconds, splitOnce } from './values.ts';

/** Returns the fields of a ContainerSpec, except for image, mounts, devices, secrets and configs. */
export function containerOf(context: ServiceContext): Json {
  const { service, project } = context;
  return {
    Labels: withStackLabel(project, containerLabelsOf(service.labels)),
    Command: entrypointOf(context),
    Args: filled(service.command),
    Hostname: service.hostname,
    Env: filled(environmentOf(context)),
    Dir: service.working_dir,
    User: service.user,
    Groups: service.group_add,
    Init: service.init,
    TTY: service.tty,
    OpenStdin: service.stdin_open,
    ReadOnly: service.read_only,
    StopSignal: service.stop_signal,
    StopGracePeriod: readNanoseconds(context, 'stop_grace_period', service.stop_grace_period),
    Healthcheck: service.healthcheck && healthcheckOf(context, service.healthcheck),
    Hosts: service.extra_hosts?.map(hostLineOf),
    DNSConfig: given({ Nameservers: service.dns, Search: service.dns_search, Options: service.dns_opt }),
    Isolation: service.isolation,
    Sysctls: service.sysctls,
    Ulimits: filled(ulimitsOf(context)),
    OomScoreAdj: readInteger(context, 'oom_score_adj', service.oom_score_adj),
    ShmSize: readBytes(context, 'shm_size', service.shm_size),
    Umask: readMode(context, 'umask', service.umask),
    ...privilegesOf(context),
  };
}

function privilegesOf(context: ServiceContext): Json {
  const { service } = context;
  return {
    // `docker stack deploy` sends this empty object, too.
    Privileges: {},
    ...capabilitiesOf(service),
    Privileged: service.privileged,
    DeviceCgroupRules: service.device_cgroup_rules,
    PidMode: ownMode(service.pid),
    IpcMode: ownMode(service.ipc),
    CgroupnsMode: service.cgroup,
    SecurityOpt: service.security_opt?.map((option) => securityOptionOf(context, option)),
  };
}

/** In a spec, an empty list means the image's entrypoint, and `['']` means none and no command of the image either. */
function entrypointOf({ service, refuse }: ServiceContext): readonly string[] | undefined {
  if (service.entrypoint?.length !== 0) return filled(service.entrypoint);
  if (!service.command?.length) refuse('entrypoint', 'is empty, so the service needs a `command`: add one');
  return [''];
}

/** Compose does not end a line of an `env_file` at a carriage return. */
const JOINED_LINES = /\r[A-Za-z_]\w*=/;

function environmentOf(context: ServiceContext): string[] {
  const variables = Object.entries(context.service.environment ?? {});
  for (const [name, value] of variables)
    if (JOINED_LINES.test(value ?? ''))
      context.refuse(
        `environment.${name}`,
        'contains the next lines of its file, which end with CR alone: save the file with LF or CRLF',
      );
  return variables
    .map(([name, value]) => (value === null ? name : `${name}=${templateOf(context, name, value)}`))
    .sort(compareText);
}

export const SWARM_TEMPLATE = /\{\{[^}]*(?<![\w)])\.(Service|Node|Task)\./;

/** Nodes expand variables as Go templates. Returns the value such that a template for another program stays text. */
function templateOf({ service, refuse }: ServiceContext, name: string, value: string): string {
  if (!value.includes('{{')) return value;
  const isForSwarm = SWARM_TEMPLATE.test(value);
  const isQuoted = /\{\{-?\s*["`]/.test(value);
  if ((isForSwarm || isQuoted) && isValidTemplate(value, service)) return value;
  if (isForSwarm)
    refuse(
      `environment.${name}`,
      'is not a valid template: use fields such as {{.Service.Name}}, {{.Node.Hostname}} or {{.Task.Slot}}, or write {{"{{"}} for the text {{',
    );
  return value.replaceAll('{{', '{{"{{"}}');
}

function isValidTemplate(text: string, { deploy }: ComposeService): boolean {
  const facts = {
    service: { id: 'id', name: 'name', labels: deploy?.labels ?? {} },
    node: { id: 'id', hostname: 'hostname' },
    task: { id: 'id', slot: 1 },
  };
  try {
    expandTemplate(text, facts, 'env');
    return true;
  } catch {
    return false;
  }
}

function healthcheckOf(context: ServiceContext, check: ComposeHealthcheck): Json {
  if (check.disable) return { Test: ['NONE'] };
  const duration = (key: 'interval' | 'timeout' | 'start_period' | 'start_interval'): number | undefined =>
    readNanoseconds(context, `healthcheck.${key}`, check[key]);
  return {
    Test: check.test,
    Interval: duration('interval'),
    Timeout: duration('timeout'),
    StartPeriod: duration('start_period'),
    StartInterval: duration('start_interval'),
    Retries: readInteger(context, 'healthcheck.retries', check.retries),
  };
}

/** Converts `name=address`, or `name:address` of older releases, to a line of /etc/hosts. */
function hostLineOf(entry: string): string {
  const [name, address = ''] = splitOnce(entry, entry.includes('=') ? '=' : ':');
  return `${address.replace(/^\[(.*)\]$/, '$1')} ${name}`;
}

function ulimitsOf(context: ServiceContext): Json[] {
  return Object.entries(context.service.ulimits ?? {})
    .sort(([a], [b]) => compareText(a, b))
    .map(([Name, limit]) => {
      const { soft, hard } = typeof limit === 'string' ? { soft: limit, hard: limit } : limit;
      const read = (text = '0'): number | undefined => readInteger(context, `ulimits.${Name}`, text);
      return { Name, Soft: read(soft), Hard: read(hard) };
    });
}

/** Spells and orders capabilities as docker's client does. One that is both added and dropped is added. */
function capabilitiesOf({ cap_add = [], cap_drop = [] }: ComposeService): Json {
  const added = capabilityNames(cap_add);
  const dropped = capabilityNames(cap_drop).filter((name) => !added.includes(name));
  return { CapabilityAdd: filled(added), CapabilityDrop: filled(dropped) };
}

function capabilityNames(written: readonly string[]): string[] {
  const names = written.map((name) => name.trim().toUpperCase());
  if (names.includes('ALL')) return ['ALL'];
  return [...new Set(names.map((name) => (name.startsWith('CAP_') ? name : `CAP_${name}`)))].sort(
    compareText,
  );
}

/** Whether a mode such as `service:db` names the namespace of another container. */
export function sharesNamespace(mode: string): boolean {
  return /^(service|container):/.test(mode);
}

/** The namespaces of another service are given by labels. */
function ownMode(mode: string | undefined): string | undefined {
  return mode !== undefined && sharesNamespace(mode) ? undefined : mode;
}

const HOOK_SETTINGS = { post_start: TASK_SETTINGS.postStart, pre_stop: TASK_SETTINGS.preStop };

/** Returns the labels for `post_start` and `pre_stop`. */
export function hookLabelsOf(context: ServiceContext): LabelMap {
  const labels = (['post_start', 'pre_stop'] as const).flatMap((key) => {
    const hooks = (context.service[key] ?? []).flatMap((hook) => hookOf(context, key, hook) ?? []);
    return hooks.length === 0 ? [] : [[HOOK_SETTINGS[key].label, JSON.stringify(hooks)]];
  });
  return Object.fromEntries(labels) as LabelMap;
}

/** A variable without a value is removed from the hook's environment, as by `docker exec`. */
function hookOf({ refuse }: ServiceContext, key: string, hook: ComposeHook): Json | undefined {
  const { command, user, privileged, working_dir, environment = {} } = hook;
  if (!command?.length) return void refuse(key, 'a hook needs a `command`: add one, or remove the hook');
  const variables = Object.entries(environment).map(([name, value]) =>
    value === null ? name : `${name}=${value}`,
  );
  return { command, user, privileged, working_dir, environment: filled(variables.sort(compareText)) };
}

/** Returns the absolute path of the seccomp profile that an item of `security_opt` names, if it names one. */
export function seccompFileOf(directory: string, option: string): string | undefined {
  const [name, value] = splitSecurityOption(option);
  const isFile = name === 'seccomp' && !['', 'unconfined', 'builtin'].includes(value);
  return isFile ? resolve(directory, value) : undefined;
}

function securityOptionOf(context: ServiceContext, option: string): string {
  const path = seccompFileOf(context.project.directory, option);
  if (path === undefined) return option;
  const data = readFile(context.project, path, (message) => context.refuse('security_opt', message));
  try {
    return `seccomp=${data ? JSON.stringify(JSON.parse(decodeText(data))) : 'builtin'}`;
  } catch (error) {
    context.refuse('security_opt', `the seccomp profile ${path} is not JSON: ${messageOf(error)}`);
    return 'seccomp=builtin';
  }
}
