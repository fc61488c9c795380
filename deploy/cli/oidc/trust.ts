import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { ClaimView, RuleView } from '#proto/api/single-sign-on.ts';
import { rolesText } from '#proto/text/access.ts';
import { type RoleOpts, rightsOf, withRoleOptions } from '../access/roles.ts';
import { clientFor, collectValues, runForEachName } from '../context.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { authorityOption } from './authority-option.ts';
import { type ClaimOpts, ruleClaims } from './rule-claims.ts';

interface AddOpts extends ClaimOpts, RoleOpts {
  readonly audience?: string;
  readonly ca?: string;
}

/** `shoal trust …`. */
export function trustCommand(): Command {
  const trust = new Command('trust').description('Manage the rules by which CI jobs log in without a secret');
  addCreation(trust);
  addList(trust, 'ls', 'names')
    .description('List the rules')
    .action(async (opts: ListOpts) => {
      const rules = await callApi(clientFor(trust), 'GET /shoal/access/trust');
      printList(opts, rules, {
        headings: ['NAME', 'ISSUER', 'AUDIENCE', 'CLAIMS', 'ROLES'],
        row: rowOf,
        key: ({ Name }) => Name,
      });
    });
  trust
    .command('rm <name...>')
    .description('Remove rules, and end the logins of their jobs')
    .action((names: string[]) =>
      runForEachName(names, (name) =>
        callApi(clientFor(trust), 'DELETE /shoal/access/trust/{name}', { name }),
      ),
    );
  return trust;
}

function addCreation(trust: Command): void {
  withRoleOptions(trust.command('add <name>'))
    .description('Give a role to the jobs of a repository')
    .option('--github <id>', 'the number of a repository on GitHub')
    .option('--gitlab <id>', 'the number of a project on GitLab')
    .option('--repository <claim=value>', 'for another issuer: the claim that identifies the repository')
    .option('--issuer <url>', 'the issuer of the tokens, unless it is github.com or gitlab.com')
    .addOption(authorityOption())
    .option('--audience <text>', 'the audience of the tokens (default: shoal:HOST)')
    .option('--ref <branch>', 'only jobs of this branch, or of refs/tags/NAME; it may end in *')
    .option('--environment <name>', 'only jobs of this environment')
    .option(
      '--claim <claim=value>',
      'only tokens with this claim; it may end in * (repeatable)',
      collectValues,
    )
    .action(async (Name: string, opts: AddOpts) => {
      const body = {
        Name,
        ...ruleClaims(opts),
        ...rightsOf(opts),
        Audience: opts.audience,
        Authority: opts.ca,
      };
      const { Audience } = await callApi(clientFor(trust), 'POST /shoal/access/trust', { body });
      console.log(Name);
      console.error(`A job runs "shoal login HOST --ci". Its token must have the audience ${Audience}.`);
    });
}

function rowOf(rule: RuleView): string[] {
  const textOf = ({ Claim, Value }: ClaimView): string => `${Claim}=${Value}`;
  const claims = [rule.Repository, ...rule.Conditions].map(textOf).join(', ');
  return [rule.Name, rule.Issuer, rule.Audience, claims, rolesText(rule)];
}
