import type { Command } from 'commander';
import type { HoldingView } from '#proto/api/access.ts';
import { callApi } from '#proto/api/client.ts';
import { refused } from '#proto/base/errors.ts';
import { canPass, holdingText } from '#proto/text/access.ts';
import { confirm, yesOption } from '../confirm.ts';
import { clientFor, runForEachName } from '../context.ts';
import { type EngineClient, isUnknownRoute } from '../engine-client.ts';
import { harmless } from '../terminal.ts';

interface RemovalOpts {
  readonly handOverTo?: string;
  readonly yes?: boolean;
}

/** `shoal user rm` and `hand-over`. */
export function addUserRemoval(user: Command): void {
  user
    .command('rm <name...>')
    .description('Remove users, or people of single sign-on, with their logins, tokens and task sockets')
    .option('--hand-over-to <user>', 'keep the tokens and task sockets working, as those of this user')
    .addOption(yesOption())
    .action((names: string[], opts: RemovalOpts) =>
      runForEachName(names, (name) => removeUser(clientFor(user), name, opts)),
    );
  user
    .command('hand-over <name> <user>')
    .description('Give the tokens and task sockets that a present or removed user has made to another user')
    .action(async (name: string, to: string) => {
      const client = clientFor(user);
      const passed = (await holdingsOf(client, name)).filter(canPass);
      if (passed.length === 0)
        throw refused(`${name} has made no token or task socket: see "shoal token ls"`);
      await handOver(client, name, to);
      console.log(listText(`These now belong to ${to}:`, passed));
    });
}

async function removeUser(client: EngineClient, name: string, opts: RemovalOpts): Promise<void> {
  const { handOverTo: to } = opts;
  if (to === name) throw refused(`${name} is being removed: hand over to another user`);
  const holdings = await holdingsOf(client, name);
  const { passed = [], ended = [] } = Object.groupBy(holdings, (each) =>
    to !== undefined && canPass(each) ? 'passed' : 'ended',
  );
  if (ended.length > 0) console.error(listText(`These end with ${name}:`, ended));
  if (passed.length > 0)
    console.error(listText(`These pass to ${to}. Replace each token whose text ${name} knows:`, passed));
  if (ended.some(canPass)) console.error('To keep the tokens and sockets working, add --hand-over-to USER.');
  if (holdings.some(canPass) && !(await confirm(client, 'data', `Remove ${name}?`, opts)))
    throw refused(`${name} was not removed`);
  if (to !== undefined) await handOver(client, name, to);
  await callApi(client, 'DELETE /shoal/access/users/{name}', { name });
}

/** Warns of the tokens and sockets that have more roles than their maker has now. */
export async function warnOfLimitedHoldings(client: EngineClient, name: string): Promise<void> {
  const limited = (await holdingsOf(client, name)).filter((each) => canPass(each) && each.Limited);
  if (limited.length === 0) return;
  console.error(listText(`Warning: these keep only the roles that ${name} has:`, limited));
  console.error(`To keep them working, run "shoal user hand-over ${name} USER".`);
}

/** Managers before 0.7.0 end only what `shoal credential ls` shows for the user. */
function holdingsOf(client: EngineClient, name: string): Promise<readonly HoldingView[]> {
  return callApi(client, 'GET /shoal/access/users/{name}/holdings', { name }).catch((error: unknown) =>
    isUnknownRoute(error) ? [] : Promise.reject(error),
  );
}

async function handOver(client: EngineClient, name: string, To: string): Promise<void> {
  await callApi(client, 'POST /shoal/access/users/{name}/hand-over', { name, body: { To } });
}

function listText(heading: string, holdings: readonly HoldingView[]): string {
  const lines = holdings.map((each) => `  ${holdingText(each)}`);
  return [heading, ...new Set(lines)].map((line) => harmless(line)).join('\n');
}
