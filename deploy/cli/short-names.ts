import type { Argument, Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import { refused } from '#proto/base/errors.ts';
import { STACK_LABEL, stackOf } from '#proto/types/stacks.ts';
import { clientFor } from './context.ts';
import { errorText } from './error-text.ts';
import { namesProject, projectOptsOf } from './stack/project-options.ts';
import { checkProjectCluster, projectFor } from './stack/project-stack.ts';

/* Lets a service be named as in its Compose file: `db` for `shop_db`. */

/** After this time, names are looked up in the manager's own state, which needs no leader. */
const LEADER_MS_MAX = 3_000;
const RESPONSE_MS_MAX = 30_000;

/** Returns the names of services that an argument holds, and their places: `web.2`, `web=3`, `web:/path`. */
function patternOf(command: Command, argument: Argument): RegExp | undefined {
  if (argument.name().startsWith('service') || command.name() === 'logs') return /^[\w-]+(?=$|=|\.\d+$)/;
  if (command.name() === 'check' && command.parent?.name() === 'network') {
    // After a client that is a service, the manager reads the server's name as that service's label would.
    const isAddress = /[.:]/.test(command.args[0] ?? '');
    if (argument.name() === 'client') return /^[\w-]+$/;
    return isAddress ? /^[\w-]+(?=:)/ : undefined;
  }
  return command.name() === 'cp' ? /^[\w-]+(?=(\.\d+)?:)/ : undefined;
}

/** Replaces the short names among the arguments of a command, before its action runs. */
export async function completeServiceNames(command: Command): Promise<void> {
  for (const [at, argument] of command.registeredArguments.entries()) {
    const pattern = patternOf(command, argument);
    const given: unknown = command.processedArgs[at];
    if (pattern === undefined || given === undefined) continue;
    const completed: string[] = [];
    for (const text of [given].flat() as string[]) {
      const [name] = pattern.exec(text) ?? [];
      completed.push(
        name === undefined
          ? text
          : (await fullNameOf(name, command).catch((error: unknown) => command.error(errorText(error)))) +
              text.slice(name.length),
      );
    }
    command.processedArgs[at] = Array.isArray(given) ? completed : completed[0];
  }
}

/** In commands that take any service of the cluster, a service that is really named `web` wins over the project's. */
function prefersProject(command: Command): boolean {
  const isOfProjects = !command.parent?.parent || command.parent.name() === 'stack';
  return namesProject(command) || (isOfProjects && !['run', 'logs'].includes(command.name()));
}

/** Throws if the name is one of the project's, and that belongs to another cluster. */
async function fullNameOf(name: string, command: Command): Promise<string> {
  const isPreferred = prefersProject(command);
  if (!isPreferred && (await isFullName(name, command)) !== false) return name;
  const all = (await specsOf(command, { label: [STACK_LABEL] })) ?? [];
  const candidates = all.filter(({ Name, Labels }) => Name === `${stackOf(Labels)}_${name}`);
  const project = await projectFor(command).catch((error: unknown) => {
    // An id or a full name needs no project.
    if (candidates.length > 0 || namesProject(command)) throw error;
    return undefined;
  });
  const stack = projectOptsOf(command).projectName ?? project?.name ?? process.env['COMPOSE_PROJECT_NAME'];
  const own =
    candidates.find(({ Labels }) => stackOf(Labels) === stack) ??
    candidates.find(({ Labels }) => stackOf(Labels)?.toLowerCase() === stack);
  const isMeant = project?.services.includes(name) || (namesProject(command) && stack !== undefined);
  if (own || isMeant) await checkProjectCluster(command, project);
  if (own) return own.Name;
  // Logs outlive a service that a failed deployment has removed again.
  const hasOldLogs = command.name() === 'logs' && name !== stack;
  if (isMeant && (isPreferred || hasOldLogs)) return name.startsWith(`${stack}_`) ? name : `${stack}_${name}`;
  if (!isMeant && candidates.length === 0) return name;
  const isTaken = isPreferred && (await isFullName(name, command));
  if (!isTaken && candidates.length > 0) suggest(name, candidates);
  if (isTaken === false) await refuseIdPrefix(name, command);
  return name;
}

/** Returns undefined if the daemon does not tell. */
async function isFullName(name: string, command: Command): Promise<boolean | undefined> {
  return (await specsOf(command, { name: [name] }))?.some(
    ({ Name, Labels }) => Name === name || (command.name() === 'logs' && stackOf(Labels) === name),
  );
}

/** The manager takes an unknown name as the start of an id, and a random id can start with `db`. */
async function refuseIdPrefix(name: string, command: Command): Promise<void> {
  const [other] = (await specsOf(command, { id: [name] })) ?? [];
  if (other === undefined) return;
  throw refused(
    `${name} is a service's name in a project, and also the start of the id of ${other.Name}: give the full name`,
  );
}

type Spec = ServiceJson['Spec'];

/**
 * Returns undefined if the daemon is not reached or refuses: the command goes on and reports that.
 * Throws if it does not respond, since it might still run the command with the name as the start of an id.
 */
async function specsOf(command: Command, filters: Record<string, string[]>): Promise<Spec[] | undefined> {
  const read = async (opts: { signal: AbortSignal; stale?: true }): Promise<Spec[]> =>
    (await callApi(clientFor(command), 'GET /services', { query: { filters }, ...opts })).map(
      ({ Spec }) => Spec,
    );
  const signal = AbortSignal.timeout(RESPONSE_MS_MAX);
  try {
    return await read({ signal: AbortSignal.timeout(LEADER_MS_MAX) }).catch(() =>
      read({ signal, stale: true }),
    );
  } catch (cause) {
    if (!signal.aborted) return undefined;
    const found = `the daemon has not listed the services within ${RESPONSE_MS_MAX / 1000} s`;
    throw refused(`${found}, so nothing was done: see "shoal status" and try again`, { cause });
  }
}

function suggest(name: string, candidates: readonly Spec[]): void {
  const names = candidates.map(({ Name }) => Name).sort((a, b) => a.length - b.length || a.localeCompare(b));
  console.error(
    `No service is named ${name}. Outside the directory of its project, name it with its stack: ${names.slice(0, 5).join(', ')}`,
  );
}
