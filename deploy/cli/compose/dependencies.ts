import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { type ComposeModel, type ComposeService, entryOf } from './model.ts';
import { type ServiceContext, servicesOf, withoutDots } from './project.ts';
import { splitOnce } from './values.ts';

const COMPLETED = 'service_completed_successfully';

/** Whether another service waits for the end of this one, which makes it a job. */
export function isAwaitedToComplete(model: ComposeModel, name: string): boolean {
  return servicesOf(model).some(([, { depends_on }]) => entryOf(depends_on, name)?.condition === COMPLETED);
}

/** Returns the label for `depends_on`. Services that the file names in that label keep their condition. */
export function dependencyLabelOf(context: ServiceContext): LabelMap {
  const { project, service } = context;
  const { label } = SERVICE_SETTINGS.dependsOn;
  const written = service.deploy?.labels?.[label];
  const named = (written ?? '').split(',').map((item) => splitOnce(item.trim(), ':')[0]);
  const items = Object.entries(service.depends_on ?? {}).flatMap(([name, { condition, restart }]) => {
    if (entryOf(project.model.services, name) === undefined) return [];
    if (restart && !isImplied(service, name))
      context.warn(
        `depends_on.${name}.restart`,
        `has no effect: ${context.name} keeps running while ${name} is updated`,
      );
    if (named.includes(withoutDots(name))) return [];
    if (isAwaitedToComplete(project.model, name)) return `${withoutDots(name)}:completed`;
    return `${withoutDots(name)}:${condition === 'service_healthy' ? 'healthy' : 'started'}`;
  });
  return items.length === 0 ? {} : { [label]: [...(written ? [written] : []), ...items].join(',') };
}

/** Whether Compose has added the dependency for another key. */
function isImplied({ links = [], network_mode, pid, ipc }: ComposeService, name: string): boolean {
  return (
    links.some((link) => splitOnce(link, ':')[0] === name) ||
    [network_mode, pid, ipc].includes(`service:${name}`)
  );
}
