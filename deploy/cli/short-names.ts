import type { Argument, Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { STACK_LABEL, stackOf } from '#proto/types/stacks.ts';
import { clientFor } from './context.ts';

/* Lets a service be named as in its Compose file: `db` for `shop_db`. */

/** The command goes on with the names as they are, and reports a cause that lasts. */
const ANSWER_MS_MAX = 3_000;

/** Returns the names of services that an argument holds, and their places: `web.2`, `web=3`, `web:/path`. */
function patternOf(command: Command, argument: Argument): RegExp | undefined {
  if (argument.name().startsWith('service') || command.name() === 'logs') return /^[\w-]+(?=$|=|\.\d+$)/;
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
          : (await fullNameOf(name, command).catch(() => name)) + text.slice(name.length),
      );
    }
    command.processedArgs[at] = Array.isArray(given) ? completed : completed[0];
  }
}

async function fullNameOf(name: string, command: Command): Promise<string> {
  const [client, signal] = [clientFor(command), AbortSignal.timeout(ANSWER_MS_MAX)];
  const named = await callApi(client, 'GET /services', { query: { filters: { name: [name] } }, signal });
  const isTaken = ({ Spec }: (typeof named)[number]): boolean =>
    Spec.Name === name || (command.name() === 'logs' && stackOf(Spec.Labels) === name);
  if (named.some(isTaken)) return name;
  const all = await callApi(client, 'GET /services', {
    query: { filters: { label: [STACK_LABEL] } },
    signal,
  });
  const candidates = all
    .map(({ Spec }) => Spec)
    .filter(({ Name, Labels }) => Name === `${stackOf(Labels)}_${name}`);
  if (candidates.length === 0) return name;
  const { projectNameOf } = await import('./compose/project-files.ts');
  const stack = projectNameOf({ cwd: process.cwd(), env: process.env });
  const own = candidates.find(({ Labels }) => stackOf(Labels)?.toLowerCase() === stack);
  if (own !== undefined) return own.Name;
  const names = candidates.map(({ Name }) => Name).sort((a, b) => a.length - b.length || a.localeCompare(b));
  console.error(
    `No service is named ${name}. Outside the folder of its project, name it with its stack: ${names.slice(0, 5).join(', ')}`,
  );
  return name;
}
