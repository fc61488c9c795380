import { isJsonObject } from '../../base/json.ts';
import { fullNamesOf } from '../stacks.ts';
import type { Setting } from './setting.ts';
import { duration, plainText, type ValueType } from './value-types.ts';

/* The settings that run commands or checks in the tasks of a service, or put them into the namespaces of another service. */

/** A command that runs in a task's container. The keys are those of Compose files. */
export interface Hook {
  readonly command: readonly string[];
  readonly user?: string;
  readonly privileged?: boolean;
  readonly working_dir?: string;
  /** `NAME=value`, in addition to the variables of the container. */
  readonly environment?: readonly string[];
}

const HOOKS_MAX = 100;

const isText = (value: unknown): boolean => typeof value === 'string';
const isTextList = (value: unknown): value is string[] => Array.isArray(value) && value.every(isText);

const HOOK_KEYS: Readonly<Record<keyof Hook, (value: unknown) => boolean>> = {
  command: (value) => isTextList(value) && value.length > 0,
  user: isText,
  privileged: (value) => typeof value === 'boolean',
  working_dir: isText,
  environment: isTextList,
};

function isHook(value: unknown): value is Hook {
  if (!isJsonObject(value) || !('command' in value)) return false;
  return Object.entries(value).every(
    ([key, field]) => Object.hasOwn(HOOK_KEYS, key) && HOOK_KEYS[key as keyof Hook](field),
  );
}

export const HOOKS: ValueType<readonly Hook[]> = {
  expected: `up to ${HOOKS_MAX} hooks in JSON, such as [{"command":["touch","/up"]}], optionally with user, privileged, working_dir and environment`,
  parse(text) {
    try {
      const hooks: unknown = JSON.parse(text);
      return Array.isArray(hooks) && hooks.length <= HOOKS_MAX && hooks.every(isHook) ? hooks : undefined;
    } catch {
      return undefined;
    }
  },
};

export const NAMESPACES = ['network', 'pid', 'ipc'] as const;
export type Namespace = (typeof NAMESPACES)[number];

const NAMESPACE_LIST: ValueType<readonly Namespace[]> = {
  expected: `some of ${NAMESPACES.join(', ')}, separated by commas`,
  parse(text) {
    const given = new Set(text.split(',').map((name) => name.trim()));
    const known = NAMESPACES.filter((name) => given.has(name));
    return known.length === given.size ? known : undefined;
  },
};

const SERVICE: ValueType<{ readonly service: string; readonly fullNames: readonly string[] }> = {
  expected: 'the name of a service',
  parse: (service, labels) =>
    /^[a-zA-Z0-9][\w.-]*$/.test(service) ? { service, fullNames: fullNamesOf(service, labels) } : undefined,
};

type TrafficCheck = { readonly port: number; readonly path: string } | { readonly command: string };

const TRAFFIC_CHECK: ValueType<TrafficCheck> = {
  expected: 'a port and a path for HTTP, such as :8008/primary, or a command for /bin/sh',
  parse(text) {
    if (!/^(:|https?:)/.test(text)) return text.trim() === '' ? undefined : { command: text };
    const [, port, path = '/'] = /^:(\d{1,5})(\/[!-~]*)?$/.exec(text) ?? [];
    return Number(port) >= 1 && Number(port) <= 65_535 ? { port: Number(port), path } : undefined;
  },
};

export const TASK_SETTINGS = {
  trafficCheck: {
    label: 'shoal.traffic.check',
    type: TRAFFIC_CHECK,
    help: "Only tasks that pass this check get the connections to the service's name, ports and routes. It restarts no task.",
    modes: ['replicated', 'global'],
  },
  trafficCheckEveryMs: {
    label: 'shoal.traffic.interval',
    type: duration('100ms', '1h', '5s'),
    fallback: '2s',
    help: 'The pause between two traffic checks.',
    needs: 'shoal.traffic.check',
  },
  preStart: {
    label: 'shoal.hook.pre-start',
    type: plainText('a digest of the hooks'),
    help: '`shoal deploy` sets it for `pre_start`. The jobs `SERVICE-pre-start-N` run whenever a deployment replaces the tasks, and a new value replaces them.',
  },
  postStart: {
    label: 'shoal.hook.post-start',
    type: HOOKS,
    help: 'These commands run in each task after its start. If one fails, the task has failed.',
  },
  preStop: {
    label: 'shoal.hook.pre-stop',
    type: HOOKS,
    help: 'These commands run in each task before it gets its stop signal.',
  },
  joins: {
    label: 'shoal.join.service',
    type: SERVICE,
    help: "The tasks run in the namespaces of this service's first task, and are replaced with it.",
  },
  joinedNamespaces: {
    label: 'shoal.join.namespaces',
    type: NAMESPACE_LIST,
    fallback: 'network',
    help: 'The tasks share these namespaces with the other service.',
    needs: 'shoal.join.service',
  },
} as const satisfies Record<string, Setting>;

export const HOOK_LABELS: readonly string[] = [TASK_SETTINGS.postStart.label, TASK_SETTINGS.preStop.label];
