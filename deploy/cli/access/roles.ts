import { type Command, InvalidArgumentError, Option } from 'commander';
import type { RightsView } from '#proto/api/access.ts';
import { parseDuration } from '#proto/base/duration.ts';
import { invalid } from '#proto/base/errors.ts';
import { rolesText } from '#proto/text/access.ts';
import { ROLES, type Role } from '#proto/types/access/rights.ts';
import { collectValues } from '../context.ts';

/* Options and texts that the commands for users, tokens, groups and rules share. */

export interface RoleOpts {
  readonly role?: Role | 'administrator';
  readonly project?: readonly string[];
}

/** Adds `--role` and `--project`. */
export function withRoleOptions(command: Command): Command {
  return command
    .addOption(new Option('--role <role>', 'the role').choices([...ROLES, 'administrator']))
    .option(
      '--project <name>',
      "a project in which the role applies, or '*' for all (repeatable)",
      collectValues,
    );
}

/** Returns the fields of a request for `--role` and `--project`; none without these options. */
export function rightsOf({ role, project = [] }: RoleOpts): Partial<RightsView> {
  if (role === undefined) {
    if (project.length > 0) throw invalid(`--project needs --role: ${ROLES.join(', ')}`);
    return {};
  }
  if (role === 'administrator') {
    if (project.length > 0)
      throw invalid('an administrator has all rights in all projects: leave out --project');
    return { Administrator: true };
  }
  if (project.length === 0) throw invalid(`--role ${role} needs --project NAME, or --project '*' for all`);
  return { Grants: project.map((name) => ({ Project: name, Role: role })) };
}

/** Adds the commands `grant` and `revoke`. `send` makes a change, and returns the resulting roles. */
export function addRoleCommands(
  parent: Command,
  holder: 'user' | 'group',
  send: (name: string, change: object) => Promise<RightsView>,
): void {
  const change = async (name: string, body: object): Promise<void> => {
    console.log(`Roles of ${name}: ${rolesText(await send(name, body))}`);
  };
  withRoleOptions(parent.command('grant <name>'))
    .description(`Give a ${holder} a role; it replaces the ${holder}'s role in those projects`)
    .action(async (name: string, opts: RoleOpts) => {
      if (opts.role === undefined)
        throw invalid('expected --role ROLE --project NAME, or --role administrator');
      await change(name, rightsOf(opts));
    });
  parent
    .command('revoke <name>')
    .description(`Take roles from a ${holder}`)
    .option('--project <name>', 'the role in this project (repeatable)', collectValues)
    .option('--administrator', 'the role administrator')
    .action(
      async (name: string, { project, administrator }: { project?: string[]; administrator?: true }) => {
        if (project === undefined && !administrator)
          throw invalid('expected --project NAME or --administrator');
        await change(name, { RemoveProjects: project, ...(administrator && { Administrator: false }) });
      },
    );
}

/** Returns the option `--expires`, whose value is in seconds. */
export function expiresOption(usual: string): Option {
  return new Option(
    '--expires <duration>',
    `how long it is valid, such as 12h or 30d (default: ${usual})`,
  ).argParser(parseLifetime);
}

/** Returns seconds. */
export function parseLifetime(text: string): number {
  const days = /^(\d{1,5})d$/.exec(text)?.[1];
  const ms = days === undefined ? parseDuration(text) : Number(days) * 86_400_000;
  if (ms === undefined || ms < 1_000)
    throw new InvalidArgumentError('a duration of at least a second is expected, such as 12h or 30d.');
  return Math.floor(ms / 1_000);
}
