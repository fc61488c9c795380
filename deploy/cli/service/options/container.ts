import type { Json } from '#proto/api/docker.ts';
import { invalid } from '#proto/base/errors.ts';
import {
  parseBytes,
  parseFileMode,
  parseNanoseconds,
  parseVariable,
  parseWhole,
} from '../../option-values.ts';
import {
  CONTAINER,
  collection,
  type Edit,
  field,
  itemsOf,
  keyOfPair,
  list,
  map,
  sorted,
  valueAt,
  withValue,
} from './edits.ts';
import { type Flag, flag, switchFlag } from './flags.ts';
import { mountOf } from './mount.ts';
import { references } from './references.ts';
import * as values from './values.ts';

/* The options that change `TaskTemplate.ContainerSpec`. */

const [ADDED, DROPPED] = [`${CONTAINER}.CapabilityAdd`, `${CONTAINER}.CapabilityDrop`];
const ALL = 'ALL';
/** Empties the list of its option. */
const RESET = 'RESET';

const add = flag(
  '--cap-add <capability>',
  'add a capability, or stop dropping it; also ALL or RESET',
  normalized,
);
const drop = flag(
  '--cap-drop <capability>',
  'drop a capability, or stop adding it; also ALL or RESET',
  normalized,
);

/** As in docker's client, an option first undoes the opposite one of an earlier command, and adding wins over dropping. */
const CAPABILITIES: Edit = {
  flags: [add, drop],
  apply(spec, { given }) {
    const [adding, dropping] = [new Set(given.all(add)), new Set(given.all(drop))];
    const added = adding.delete(RESET) ? new Set<string>() : capabilitiesAt(spec, ADDED);
    const dropped = dropping.delete(RESET) ? new Set<string>() : capabilitiesAt(spec, DROPPED);
    for (const name of dropping.difference(adding)) if (!added.delete(name)) dropped.add(name);
    for (const name of adding) if (!dropped.delete(name)) added.add(name);
    return withValue(withValue(spec, ADDED, listOf(added)), DROPPED, listOf(dropped));
  },
};

function normalized(text: string): string {
  const name = text.trim().toUpperCase();
  return name === ALL || name === RESET || name.startsWith('CAP_') ? name : `CAP_${name}`;
}

function capabilitiesAt(spec: Json, path: string): Set<string> {
  return new Set(itemsOf<string>(valueAt(spec, path)).map(normalized));
}

function listOf(names: ReadonlySet<string>): string[] {
  return names.has(ALL) ? [ALL] : [...names].sort();
}

const PATH = `${CONTAINER}.Healthcheck`;
const NONE = 'NONE';

const FIELDS: Readonly<Record<string, Flag<unknown>>> = {
  Test: flag('--health-cmd <command>', "shell command that checks a task; empty for the image's", (text) =>
    text === '' ? [] : ['CMD-SHELL', text],
  ),
  Interval: flag('--health-interval <duration>', 'time between checks', parseNanoseconds),
  Timeout: flag('--health-timeout <duration>', 'time limit of a check', parseNanoseconds),
  Retries: flag('--health-retries <count>', 'failed checks in a row that make a task unhealthy', parseWhole),
  StartPeriod: flag(
    '--health-start-period <duration>',
    'time in which failed checks do not count',
    parseNanoseconds,
  ),
  StartInterval: flag(
    '--health-start-interval <duration>',
    'time between checks in that period',
    parseNanoseconds,
  ),
};

const disable = switchFlag('--no-healthcheck', "run no health check, not even the image's");

/** The options for the health check. Each of them but `--no-healthcheck` enables a check that was disabled. */
const HEALTH: Edit = {
  flags: [...Object.values(FIELDS), disable],
  apply(spec, { given }) {
    const changes = Object.entries(FIELDS).flatMap(([key, each]) =>
      given.all(each).map((value) => [key, value] as const),
    );
    if (given.last(disable) && changes.length > 0)
      throw invalid('--no-healthcheck conflicts with --health-* options');
    if (given.last(disable)) return withValue(spec, PATH, { Test: [NONE] });
    const enabled = valueAt(spec, `${PATH}.Test.0`) === NONE ? { Test: [] } : {};
    return withValue(spec, PATH, {
      ...(valueAt(spec, PATH) as Json | undefined),
      ...enabled,
      ...Object.fromEntries(changes),
    });
  },
};

function own(key: string, of: Flag<unknown>): Edit {
  return field(`${CONTAINER}.${key}`, of);
}

/** Options for a list of texts, which an update sorts. */
function texts(
  key: string,
  name: string,
  valueName: string,
  what: string,
  parse: (text: string) => string = String,
): Edit {
  const syntax = { name, what, add: [valueName, parse], remove: [valueName, String] } as const;
  return list(`${CONTAINER}.${key}`, syntax, { sortBy: String });
}

export const IMAGE: Flag<string> = { update: '--image <image>', help: 'image to run', parse: String };

const ENVIRONMENT = list<string>(
  `${CONTAINER}.Env`,
  {
    name: 'env',
    create: '-e, --env',
    what: 'an environment variable',
    // For `create`, a name alone removes the image's variable.
    add: ['key=value', (text, command) => (command === 'update' ? parseVariable(text) : text)],
    remove: ['key', String],
  },
  { keyOf: keyOfPair },
);

const MOUNTS = collection(
  `${CONTAINER}.Mounts`,
  {
    name: 'mount',
    what: 'a mount: type=TYPE,source=SOURCE,target=PATH[,OPTION…]',
    add: ['fields', mountOf],
    remove: ['target', String],
  },
  (before, { added, removed }, { command }) => {
    const targetOf = (mount: Json): string => mount['Target'] as string;
    const targets = new Set(added.map(targetOf));
    if (targets.size < added.length) throw invalid('duplicate mount target: give each mount its own');
    const kept = itemsOf<Json>(before).filter(
      (mount) => !targets.has(targetOf(mount)) && !removed.includes(targetOf(mount)),
    );
    const keyOf = (mount: Json): string =>
      `${(mount['Source'] as string | undefined) ?? ''}\0${targetOf(mount)}`;
    return command === 'update' ? sorted([...kept, ...added], keyOf) : added;
  },
);

const HOSTS = collection(
  `${CONTAINER}.Hosts`,
  {
    name: 'host',
    what: 'a line of /etc/hosts',
    add: ['host:address', values.parseHost],
    remove: ['host[:address]', String],
  },
  (before, { added, removed }) => {
    const kept = itemsOf<string>(before).flatMap((line) => {
      const [address = '', ...names] = line.trim().split(/\s+/);
      const left = names.filter((name) => !removed.includes(name) && !removed.includes(`${name}:${address}`));
      return left.length === 0 ? [] : [[address, ...left].join(' ')];
    });
    return [...new Set([...kept, ...added])];
  },
);

const ULIMITS = list<values.ApiUlimit>(
  `${CONTAINER}.Ulimits`,
  {
    name: 'ulimit',
    what: 'a limit of processes',
    add: ['name=soft[:hard]', values.parseUlimit],
    remove: ['name', keyOfPair],
  },
  { keyOf: ({ Name }) => Name, sortBy: ({ Name }) => Name },
);

const DEVICES = collection(
  `${CONTAINER}.Devices`,
  {
    name: 'device',
    what: 'a device of the node: PATH[:PATH-IN-CONTAINER][:rwm], or a CDI name',
    add: ['path', values.parseDevice],
    remove: ['path', values.parseDevice],
  },
  (before, { added, removed }) => {
    const targetOf = (device: values.ApiDevice): string => device.PathInContainer ?? device.PathOnHost;
    const gone = new Set([...removed.map(({ PathOnHost }) => PathOnHost), ...added.map(targetOf)]);
    const isKept = (device: values.ApiDevice): boolean =>
      !gone.has(targetOf(device)) && !removed.some(({ PathOnHost }) => PathOnHost === device.PathOnHost);
    return [...itemsOf<values.ApiDevice>(before).filter(isKept), ...added];
  },
);

/** The options that `docker service` has too. */
export const CONTAINER_EDITS: readonly Edit[] = [
  own('Image', IMAGE),
  own('Args', { update: '--args <command>', help: 'arguments of the entrypoint', parse: values.parseWords }),
  own('Command', flag('--entrypoint <command>', "replace the image's entrypoint", values.parseWords)),
  ENVIRONMENT,
  own('Dir', flag('-w, --workdir <path>', 'working directory', String)),
  own('User', flag('-u, --user <name>', 'user[:group] of the processes', String)),
  texts('Groups', 'group', 'name', 'a further group of the user'),
  own('Hostname', flag('--hostname <name>', 'host name of the containers', String)),
  map(`${CONTAINER}.Labels`, { name: 'container-label', what: 'a label of the containers' }),
  MOUNTS,
  references('Secret'),
  references('Config'),
  HEALTH,
  own('Init', switchFlag('--init', 'run an init process that forwards signals and reaps processes')),
  own('TTY', switchFlag('-t, --tty', 'give the containers a terminal')),
  own('ReadOnly', switchFlag('--read-only', 'make the root file system read-only')),
  own('StopSignal', flag('--stop-signal <signal>', 'signal that stops a task', String)),
  own(
    'StopGracePeriod',
    flag('--stop-grace-period <duration>', 'time until a stopping task is killed', parseNanoseconds),
  ),
  HOSTS,
  texts('DNSConfig.Nameservers', 'dns', 'address', 'a name server', values.parseAddress),
  texts('DNSConfig.Search', 'dns-search', 'domain', 'a search domain'),
  texts('DNSConfig.Options', 'dns-option', 'option', 'an option of the resolver'),
  CAPABILITIES,
  map(`${CONTAINER}.Sysctls`, { name: 'sysctl', what: 'a kernel setting' }),
  ULIMITS,
  own(
    'OomScoreAdj',
    flag(
      '--oom-score-adj <score>',
      'how readily the kernel kills a task: -1000 to 1000',
      values.parseInteger,
    ),
  ),
  own('Isolation', flag('--isolation <mode>', 'only default exists on Linux', String)),
  {
    flags: [
      {
        update: '--credential-spec <spec>',
        help: 'refused unless empty: for Windows only',
        parse: values.parseCredentialSpec,
      },
    ],
    apply: (spec) => spec,
  },
];

/** The options of `docker run` that `docker service` lacks. An empty value or 0 restores the default. */
export const HOST_EDITS: readonly Edit[] = [
  own(
    'Privileged',
    switchFlag('--privileged', 'give the containers all privileges and devices of their node'),
  ),
  DEVICES,
  texts(
    'DeviceCgroupRules',
    'device-cgroup-rule',
    'rule',
    'a rule for access to devices, such as "c 189:* rwm"',
  ),
  own('ShmSize', flag('--shm-size <size>', 'size of /dev/shm', parseBytes)),
  own('Umask', flag('--umask <mask>', 'umask of the processes, in octal, such as 0027', parseFileMode)),
  own('PidMode', flag('--pid <mode>', 'PID namespace: host', String)),
  own('IpcMode', flag('--ipc <mode>', 'IPC namespace: host, none, private or shareable', String)),
  own('CgroupnsMode', flag('--cgroupns <mode>', 'cgroup namespace: host or private', String)),
  list<string>(`${CONTAINER}.SecurityOpt`, {
    name: 'security-opt',
    what: 'a security option, as for docker run',
    add: ['option', String],
    remove: ['option', String],
  }),
];
