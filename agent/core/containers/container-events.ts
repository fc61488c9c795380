import { SERVICE_ID_LABEL } from '#proto/types/specs.ts';
import type { EventBus } from '../events.ts';
import type { Container } from './container.ts';

/** Emits a container event with the attributes that all of them have: image, name and labels. */
export function emitContainer(
  events: EventBus,
  container: Container,
  action: string,
  extra: Readonly<Record<string, string>> = {},
  isRoutine = false,
): void {
  const { config, extras, helper } = container.spec;
  if (helper) return;
  const attributes = { ...config.Labels, ...extra, image: config.Image, name: container.name };
  const firstProject = extras?.origin?.projectId ?? extras?.origin?.project;
  const owner = { serviceId: serviceIdOf(container), firstProject, isRoutine };
  events.emit('container', action, container.id, attributes, 'local', owner);
}

/** Returns the service of a task's container. The label alone proves nothing: any container or image can have it. */
export function serviceIdOf({ spec }: Container): string | undefined {
  return spec.extras && spec.config.Labels?.[SERVICE_ID_LABEL];
}
