import { ShoalError } from '#proto/base/errors.ts';
import { seesCommands } from '#proto/http/access.ts';
import { json } from '#proto/http/types.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { Container } from '../../core/containers/container.ts';
import { checkedBody } from '../body-shape.ts';
import { listContainers } from '../containers/container-list.ts';
import { EXEC } from '../containers/container-shape.ts';
import { redactedInspection, redactedListItem } from './redaction.ts';
import {
  changedReply,
  onlyAdministrators,
  type Rule,
  requireAction,
  type Scope,
  type VisibleContainers,
  visibleContainers,
} from './scope.ts';

/* A container belongs to the project of its task's service. All others are the administrator's. */

interface ContainerScope extends Scope {
  readonly project: string;
}

export const listOwnContainers: Rule = async (scope) => {
  const visible = await visibleContainers(scope);
  const items = await listContainers({ ...scope.engine, containers: visible.containers }, scope.request);
  return json(items.map((item) => shownListItem(scope, visible, item)));
};

/** Returns an item of a list of containers as the caller may see it. */
export function shownListItem(
  { request }: Scope,
  { containers, projectOf }: VisibleContainers,
  item: Readonly<Record<string, unknown>>,
): unknown {
  const container = containers.get(String(item['Id']));
  return container && seesCommands(request.caller, projectOf(container)) ? item : redactedListItem(item);
}

/** Returns a rule for a route that names a container. `rule` gets a request with the container's full id. */
export function onContainer(rule: (scope: ContainerScope) => ReturnType<Rule>): Rule {
  return async (scope) => {
    const { containers, projectOf } = await visibleContainers(scope);
    const container = containers.find(scope.request.ref);
    const project = projectOf(container);
    await admit(scope, container, project);
    return rule({ ...scope, project, request: { ...scope.request, ref: container.id } });
  };
}

async function admit(scope: Scope, container: Container, project: string): Promise<void> {
  const { request, ownership } = scope;
  request.note({ object: container.name, project });
  requireAction(scope, project);
  if (request.action === 'exec')
    await ownership().checkEntry(request.caller, container.spec.config.Labels?.[TASK_LABEL] ?? '');
}

export const inspectContainer = onContainer((scope) =>
  seesCommands(scope.request.caller, scope.project)
    ? scope.handle(scope.request)
    : changedReply(scope, redactedInspection),
);

/** `ps` runs on the machine. Its options can show environments, and pass off other processes as the container's. */
export const listProcesses = onContainer(({ handle, request }) => {
  if (!['', '-ef'].includes(request.query.get('ps_args') ?? ''))
    throw onlyAdministrators('giving options to ps');
  return handle(request);
});

export const createExec = onContainer(async ({ handle, request }) => {
  const body = checkedBody(await request.json<{ readonly Privileged?: boolean }>(), EXEC);
  if (body.Privileged) throw onlyAdministrators('an exec with the field Privileged');
  return handle({ ...request, json: <T>() => Promise.resolve(body as T) });
});

/** The id of an exec is no secret: `docker inspect` shows it, also of an administrator's that has yet to start. */
export const useExec: Rule = async (scope) => {
  const { engine, handle, request } = scope;
  const { projectOf } = await visibleContainers(scope);
  const { container, config } = engine.execs.find(request.ref);
  const project = projectOf(container);
  if (project === '' || config.privileged)
    throw new ShoalError('NOT_FOUND', `No such exec instance: ${request.ref}`, { subcode: 'no-container' });
  await admit(scope, container, project);
  return handle(request);
};
