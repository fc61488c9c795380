import { refused } from '#proto/base/errors.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ContainerSpec, LabelMap, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { shellArgvOf } from '#proto/types/volumes/shell.ts';
import { composeNameOf, defaultHostnameOf, slotIdOf } from '../../orchestrator/hostnames/names.ts';
import { inheritedHostnameOf, keepsHostnames, tasksBySlot } from '../../orchestrator/hostnames/slots.ts';
import { withServiceValues } from '../../orchestrator/one-offs/spec.ts';
import type { Change } from '../../store/changes.ts';
import { copyOfMounts, pickLabels } from './mounts.ts';
import { copyOfService, networkNameOf } from './names.ts';
import type { Test } from './services.ts';
import { dependenciesOf, findMember, joinedBy, slotsOf } from './services.ts';

/* The services of the temporary stack. They get only what is listed here, so that no later setting opens a way out. */

const KEPT_SETTINGS = (
  [
    'nameRules',
    'lifecycle',
    'unhealthyMsMax',
    'updateDeadlineMs',
    'trafficCheck',
    'trafficCheckEveryMs',
    'sharesVolumes',
  ] as const
).map((key) => SERVICE_SETTINGS[key]);

const KEPT_FIELDS = [
  ...(['image', 'registryAuth', 'command', 'args', 'dir', 'user', 'groups', 'init', 'tty'] as const),
  ...(['openStdin', 'readOnly', 'stopSignal', 'healthcheck', 'hosts', 'sysctls', 'ulimits'] as const),
  ...(['shmSize', 'umask', 'capabilityDrop', 'secrets', 'configs'] as const),
];

/** Docker's defaults, which services add again after `cap_drop: ALL`, and those that databases ask for. */
const KEPT_CAPABILITY =
  /^(CAP_)?(AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|IPC_LOCK|KILL|MKNOD|NET_(BIND_SERVICE|RAW)|SET(FCAP|GID|PCAP|UID)|SYS_(CHROOT|NICE|RESOURCE))$/i;

/** If memory runs out, the kernel ends the copy before any other task. */
const OOM_SCORE_ADJ_MAX = 1_000;

export function copyOfSpec(test: Test, service: Service): ServiceSpec {
  const { name, labels, endpoint } = service.spec;
  const dependsOn = [...dependenciesOf(test, service)]
    .map(([{ spec }, condition]) => `${copyOfService(test, spec.name)}:${condition}`)
    .join();
  return {
    name: copyOfService(test, name),
    labels: {
      ...pickLabels(labels, KEPT_SETTINGS),
      ...(dependsOn && { [SERVICE_SETTINGS.dependsOn.label]: dependsOn }),
      ...commonLabelsOf(test, service),
    },
    task: taskOf(test, service, aliasesOf(service)),
    mode: { kind: 'replicated', replicas: slotsOf(service).length },
    endpoint: { mode: endpoint?.mode ?? 'vip' },
  };
}

/** Returns a job for each check. It lacks the names of its service, so that these lead to the restored server. */
export function checkSpecsOf(test: Test): ServiceSpec[] {
  return test.run.checks.map(({ service: name, command }) => {
    const service = findMember(test, [name]);
    if (service === undefined) throw refused(`service ${name}, which was to run the check, has been removed`);
    const task = taskOf(test, service, []);
    const { hostname: _, ...container } = task.container;
    const own = { command: shellArgvOf(command), args: [], tty: false, openStdin: false };
    return {
      name: copyOfService(test, `${name}-restore-check`),
      labels: { ...commonLabelsOf(test, service), [SERVICE_SETTINGS.oneOffOverlaps.label]: 'true' },
      task: {
        ...task,
        container: { ...container, ...own, healthcheck: { test: ['NONE'] } },
        restart: { condition: 'none' },
      },
      mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
      endpoint: { mode: 'dnsrr' },
    };
  });
}

function commonLabelsOf(test: Test, service: Service): LabelMap {
  const { joins, joinedNamespaces } = SERVICE_SETTINGS;
  const joined = joinedBy(test, service);
  return {
    [STACK_LABEL]: test.run.copy,
    ...(joined && {
      [joins.label]: copyOfService(test, joined.spec.name),
      ...pickLabels(service.spec.labels, [joinedNamespaces]),
    }),
  };
}

/** The task reserves nothing, so that it never keeps another from its node. */
function taskOf(test: Test, service: Service, aliases: readonly string[]): TaskSpec {
  const { task } = service.spec;
  const network = test.view.networks.byName(networkNameOf(test));
  if (network === undefined) throw refused(`network ${networkNameOf(test)} has been removed`);
  const joinsNetwork =
    joinedBy(test, service) && settingsOf(service.spec).joinedNamespaces.includes('network');
  return {
    ...pick(task, ['pinned', 'restart', 'runtime']),
    container: containerOf(test, service),
    resources: pick(task.resources ?? {}, ['limits', 'swapBytes']),
    placement: pick(task.placement ?? {}, ['constraints', 'platforms']),
    networks: joinsNetwork ? [] : [{ target: network.id, aliases }],
    logDriver: { name: 'json-file' },
  };
}

function containerOf(test: Test, service: Service): ContainerSpec {
  const { container } = service.spec.task;
  const { hostname, env = [], capabilityAdd = [], ipcMode, privileges } = container;
  return {
    ...pick(container, KEPT_FIELDS),
    ...(hostname && { hostname: withServiceValues(hostname, service) }),
    ...(ipcMode === 'shareable' && { ipcMode }),
    ...(privileges && { privileges: pick(privileges, ['noNewPrivileges']) }),
    labels: { [STACK_LABEL]: test.run.copy },
    env: env.map((entry) => withServiceValues(entry, service)),
    mounts: copyOfMounts(test, service),
    capabilityAdd: capabilityAdd.filter((name) => KEPT_CAPABILITY.test(name)),
    oomScoreAdj: OOM_SCORE_ADJ_MAX,
  };
}

function aliasesOf(service: Service): string[] {
  const { spec } = service;
  const given = (spec.task.networks ?? []).flatMap(({ aliases = [] }) => aliases);
  const ofContainer = slotsOf(service).length === 1 ? composeNameOf(spec, { slot: 1 }) : undefined;
  return [...new Set([spec.name, ...given, ofContainer ?? spec.name])];
}

/** Gives the slots of a copy the host names of the original's, by which RabbitMQ and MongoDB find their data. */
export function hostnameChanges(test: Test, service: Service): Change[] {
  const { view } = test;
  const { spec } = service;
  return (keepsHostnames(service) ? slotsOf(service) : []).map((slot) => {
    const original = slotIdOf(spec, { slot });
    const inherited = inheritedHostnameOf(view, original, tasksBySlot(view, service).get(original));
    const id = slotIdOf({ name: copyOfService(test, spec.name) }, { slot });
    return { kind: 'putHostname', hostname: { id, name: inherited ?? defaultHostnameOf(spec, { slot }) } };
  });
}

function pick<Of extends object, Key extends keyof Of>(object: Of, keys: readonly Key[]): Pick<Of, Key> {
  const present = keys.filter((key) => object[key] !== undefined);
  return Object.fromEntries(present.map((key) => [key, object[key]])) as Pick<Of, Key>;
}
