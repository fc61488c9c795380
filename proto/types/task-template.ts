import { invalid, messageOf } from '../base/errors.ts';
import { executeTemplate, type TemplateValue } from '../go-template/execute.ts';
import type { LabelMap, Mount } from './specs.ts';

/*
 * Templates in the hostname, environment and mounts of a service's spec, expanded for each task as in Docker Swarm.
 * Nodes expand all of them to create the container; managers expand the hostname for DNS.
 */

/** Values that templates can use. */
export interface TemplateFacts {
  readonly service: { readonly id: string; readonly name: string; readonly labels?: LabelMap };
  readonly node: {
    readonly id: string;
    readonly hostname: string;
    readonly architecture?: string;
    readonly os?: string;
  };
  /** `slot` is 0 for a task of a global service. */
  readonly task: { readonly id: string; readonly slot: number };
}

/**
 * Returns the name of a task and its container: `web.1.<task id>`, or `web.<node id>.<task id>` for a global service.
 */
export function taskNameOf({ service, node, task }: TemplateFacts): string {
  return `${service.name}.${slotOf({ node, task })}.${task.id}`;
}

/** Returns the service's name in the name of a task's container; undefined if the name has another form. */
export function serviceOfTaskName(name: string): string | undefined {
  const parts = name.split('.');
  return parts.length === 3 ? parts[0] : undefined;
}

function slotOf({ node, task }: Pick<TemplateFacts, 'node' | 'task'>): string {
  return task.slot === 0 ? node.id : String(task.slot);
}

/**
 * Expands a template with `.Service.{ID,Name,Labels}`, `.Node.{ID,Hostname,Platform}` and `.Task.{ID,Name,Slot}`. Throws
 * INVALID_ARGUMENT with a message that names `what`, the field that contains the template.
 */
export function expandTemplate(text: string, facts: TemplateFacts, what: string): string {
  try {
    return executeTemplate(text, templateData(facts));
  } catch (error) {
    throw invalid(`expanding ${what} ${JSON.stringify(text)} failed: ${messageOf(error)}`, { cause: error });
  }
}

/** Returns the value of `.` in a template. */
export function templateData(facts: TemplateFacts): TemplateValue {
  const { service, node, task } = facts;
  const { architecture = '', os = '' } = node;
  return {
    Service: { ID: service.id, Name: service.name, Labels: new Map(Object.entries(service.labels ?? {})) },
    Node: { ID: node.id, Hostname: node.hostname, Platform: { Architecture: architecture, OS: os } },
    Task: { ID: task.id, Name: taskNameOf(facts), Slot: slotOf(facts) },
  };
}

/** The fields of a container spec that may contain templates. */
export interface TemplatedFields {
  readonly hostname?: string;
  readonly env?: readonly string[];
  readonly mounts?: readonly Mount[];
}

/** Returns the spec with all templates expanded. Throws as `expandTemplate`. */
export function expandTemplates<Spec extends TemplatedFields>(spec: Spec, facts: TemplateFacts): Spec {
  const { hostname, env, mounts } = spec;
  return {
    ...spec,
    ...(hostname === undefined ? {} : { hostname: expandTemplate(hostname, facts, 'hostname') }),
    ...(env === undefined ? {} : { env: env.map((entry) => expandTemplate(entry, facts, 'env')) }),
    ...(mounts === undefined ? {} : { mounts: mounts.map((mount) => expandedMount(mount, facts)) }),
  };
}

/** Expands source, target, and the labels and driver options of a new volume. */
function expandedMount(mount: Mount, facts: TemplateFacts): Mount {
  const fill = (text: string): string => expandTemplate(text, facts, 'mounts');
  const { source, target, volume } = mount;
  return {
    ...mount,
    ...(source === undefined ? {} : { source: fill(source) }),
    target: fill(target),
    ...(volume === undefined ? {} : { volume: expandedVolume(volume, fill) }),
  };
}

function expandedVolume(
  volume: NonNullable<Mount['volume']>,
  fill: (text: string) => string,
): NonNullable<Mount['volume']> {
  const { labels, driver } = volume;
  const filled = (map: LabelMap): LabelMap =>
    Object.fromEntries(Object.entries(map).map(([key, value]) => [key, fill(value)]));
  return {
    ...volume,
    ...(labels === undefined ? {} : { labels: filled(labels) }),
    ...(driver?.options === undefined ? {} : { driver: { ...driver, options: filled(driver.options) } }),
  };
}
