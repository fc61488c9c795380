import { ConditionKind, conditionsOf } from '../conditions.ts';
import type { Node } from '../objects.ts';
import type { HttpRoute } from './route.ts';

/* The message of a condition `RouteRejected` begins with its subject and a colon. */

export function routeSubject(serviceName: string, { name }: Pick<HttpRoute, 'name'>): string {
  return `route ${serviceName}${name && `/${name}`}`;
}

export function certificateSubject(host: string): string {
  return `certificate of ${host}`;
}

/** Returns the messages of the node's conditions that concern this route. */
export function ingressProblemsOf(
  node: Node,
  serviceName: string,
  route: Pick<HttpRoute, 'name' | 'hosts'>,
): string[] {
  return conditionsOf(node).flatMap(({ kind, message }) => {
    if (kind === ConditionKind.IngressDown) return [message];
    if (kind !== ConditionKind.RouteRejected) return [];
    const subjects = [routeSubject(serviceName, route), ...route.hosts.map(certificateSubject)];
    return message.split(' | ').filter((one) => subjects.some((subject) => one.startsWith(`${subject}:`)));
  });
}
