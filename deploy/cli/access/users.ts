import { Command } from 'commander';
import type { CodeView, UserView } from '#proto/api/access.ts';
import { callApi } from '#proto/api/client.ts';
import { rolesText } from '#proto/text/access.ts';
import { clientFor } from '../context.ts';
import { addList, compareNames, type ListOpts, printList } from '../list.ts';
import { minuteOf } from '../output.ts';
import { askHidden, askNewPassword, inputLines } from '../secret-input.ts';
import { consoleLink } from './browser.ts';
import { addUserRemoval, warnOfLimitedHoldings } from './holdings.ts';
import { addRoleCommands, expiresOption, type RoleOpts, rightsOf, withRoleOptions } from './roles.ts';

interface InviteOpts {
  readonly expires?: number;
  readonly reset?: boolean;
  readonly quiet?: boolean;
}

/** `shoal user …`. */
export function userCommand(): Command {
  const user = new Command('user');
  addInvitations(user);
  addRoleCommands(user, 'user', async (name, body) => {
    const client = clientFor(user);
    const changed = await callApi(client, 'POST /shoal/access/users/{name}/roles', { name, body });
    await warnOfLimitedHoldings(client, name);
    return changed;
  });
  addList(user, 'ls', 'names')
    .description('List the users with their roles')
    .action(async (opts: ListOpts) => {
      const users = await callApi(clientFor(user), 'GET /shoal/access/users');
      users.sort((a, b) => compareNames(a.Name, b.Name));
      printList(opts, users, {
        headings: ['NAME', 'ROLES', 'PASSWORD', 'CREATED'],
        row: rowOf,
        key: ({ Name }) => Name,
      });
    });
  addUserRemoval(user);
  user
    .command('password')
    .description('Change your own password, and end your other logins')
    .option('--password-stdin', 'read the current and the new password as two lines of the standard input')
    .action(async ({ passwordStdin }: { passwordStdin?: boolean }) => {
      const [Password = '', NewPassword = ''] = passwordStdin
        ? await inputLines()
        : [await askHidden('Current password', '--password-stdin'), await askNewPassword('New password')];
      await callApi(clientFor(user), 'POST /shoal/access/password', { body: { Password, NewPassword } });
      console.log('The password is changed.');
    });
  return user;
}

export function invitationText({ Name, Address, Code, ExpiresAt }: CodeView): string {
  // Shells read brackets as a pattern.
  const host = Address.startsWith('[') ? `'${Address}'` : Address;
  return `${Name} logs in once, until ${minuteOf(ExpiresAt)}, with this command:\n\n    shoal login ${host} --invitation ${Code}\n\nor in the console, at:\n\n    ${consoleLink(Address, 'invitation', Code)}`;
}

function addInvitations(user: Command): void {
  const show = (invitation: CodeView, { quiet }: InviteOpts): void =>
    console.log(quiet ? invitation.Code : invitationText(invitation));
  withRoleOptions(user.command('create <name>'))
    .description('Create a user, and print an invitation')
    .addOption(expiresOption('3d'))
    .option('-q, --quiet', 'print only the invitation')
    .action(async (name: string, opts: RoleOpts & InviteOpts) => {
      const body = { Name: name, ...rightsOf(opts), LifetimeSeconds: opts.expires };
      show(await callApi(clientFor(user), 'POST /shoal/access/users', { body }), opts);
    });
  user
    .command('invite <name>')
    .description('Print a new invitation for a user, as for a forgotten password')
    .option('--reset', "end the user's password, logins and tokens now")
    .addOption(expiresOption('3d'))
    .option('-q, --quiet', 'print only the invitation')
    .action(async (name: string, opts: InviteOpts) => {
      const body = { Reset: opts.reset, LifetimeSeconds: opts.expires };
      show(await callApi(clientFor(user), 'POST /shoal/access/users/{name}/invite', { name, body }), opts);
    });
}

function rowOf(user: UserView): string[] {
  return [user.Name, rolesText(user), user.HasPassword ? 'set' : 'none', minuteOf(user.CreatedAt)];
}
