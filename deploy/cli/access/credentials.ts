import { Command } from 'commander';
import type { CredentialView } from '#proto/api/access.ts';
import { callApi } from '#proto/api/client.ts';
import { rolesText } from '#proto/text/access.ts';
import { clientFor, runForEachName } from '../context.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { minuteOf } from '../output.ts';
import { expiresOption, type RoleOpts, rightsOf, withRoleOptions } from './roles.ts';

/** `shoal token …`. */
export function tokenCommand(): Command {
  const token = new Command('token');
  withRoleOptions(token.command('create <name>'))
    .description('Create a token with at most your own roles, and print it once')
    .addOption(expiresOption('90d'))
    .action(async (name: string, opts: RoleOpts & { expires?: number }) => {
      const body = { Name: name, ...rightsOf(opts), LifetimeSeconds: opts.expires };
      const { Code, ExpiresAt, Address } = await callApi(clientFor(token), 'POST /shoal/access/tokens', {
        body,
      });
      console.log(Code);
      console.error(
        `The token is shown only now, and is valid until ${minuteOf(ExpiresAt)}. A job puts it into SHOAL_TOKEN and runs "shoal login ${Address}".`,
      );
    });
  addListing(token, 'List your tokens; for an administrator, all', ({ Kind }) => Kind === 'token');
  addRemoval(token, 'rm <name...>', 'Revoke tokens, and the logins that were made with them');
  return token;
}

/** `shoal credential …`. */
export function credentialCommand(): Command {
  const credential = new Command('credential');
  addListing(credential, 'List your credentials; for an administrator, all', () => true);
  addRemoval(credential, 'rm <id...>', 'Revoke credentials, such as the login of a lost laptop');
  return credential;
}

function addListing(parent: Command, description: string, isShown: (row: CredentialView) => boolean): void {
  addList(parent, 'ls', 'ids')
    .description(description)
    .action(async (opts: ListOpts) => {
      const rows = (await callApi(clientFor(parent), 'GET /shoal/access/credentials')).filter(isShown);
      printList(opts, rows, {
        headings: ['ID', 'KIND', 'NAME', 'ROLES', 'ORIGIN', 'CREATED', 'EXPIRES'],
        row: rowOf,
        key: ({ ID }) => ID,
      });
    });
}

function addRemoval(parent: Command, usage: string, description: string): void {
  parent
    .command(usage)
    .description(description)
    .action((refs: string[]) =>
      runForEachName(refs.map(withoutSecret), (ref) =>
        callApi(clientFor(parent), 'DELETE /shoal/access/credentials/{id}', { id: ref }),
      ),
    );
}

/** A leaked token can be revoked by its text. Only its id is sent, because paths are recorded. */
function withoutSecret(ref: string): string {
  return /^shoal_(?:token|invitation|link|session)_([0-9a-z]{25})_/.exec(ref)?.[1] ?? ref;
}

function rowOf(row: CredentialView): string[] {
  return [
    row.ID,
    row.Kind,
    row.Name,
    rolesText(row),
    row.Origin,
    minuteOf(row.CreatedAt),
    minuteOf(row.ExpiresAt),
  ];
}
