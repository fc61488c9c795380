import { NETWORK } from '#manager/orchestrator/policy/networks.ts';
import type { Rule } from '#manager/orchestrator/policy/rules.ts';
import { SECRET_OR_CONFIG } from '#manager/orchestrator/policy/secrets.ts';
import { SERVICE } from '#manager/orchestrator/policy/service.ts';
import { EXCEPTION_NAMES, EXCEPTIONS, formOf } from '#proto/types/access/exceptions.ts';
import { code, table } from './configuration.ts';

const INTRODUCTION = `<!-- Generated from manager/orchestrator/policy by \`npm run gen\`. Do not edit. -->
# What projects may deploy

Users who are not administrators are *members* of their projects. Members may use only fields that affect their project's own tasks.
If Shoal refuses a field, the error shows the command with which an administrator can allow it:

\`\`\`
shoal project update shop --allow bind=/srv/shop
\`\`\`

Shoal checks the whole resulting spec, including in rollbacks, rotations and plans. An administrator can give a service settings that its project
does not allow. Members then cannot change that service, run commands in it, or mount its volumes.

## Managers

A container escape on a manager compromises the whole cluster.
Once a member has created or changed a service, its tasks therefore run only on workers, unless the project
has the exception \`managers\`. The Compose file needs no constraint, and \`shoal service explain\` names the reason.

- **If all servers are managers**, create the project with \`--allow managers\`. Without it, a deployment is refused at once.
- Services that only administrators have changed can run on managers. When a member first changes or scales such a service, its tasks
  move to workers. Their [volumes](../concepts/volumes.md) move with them, but bind mounts do not.
- Running services are affected when you grant or withdraw the exception, or promote a node.

## Shared networks

Projects are [separate on every network](../concepts/isolation.md#projects).
\`--allow network=NAME\` lets a project attach services to a network that is not its own. On such an overlay network, the services that members have
written resolve only by their full names, such as \`shop_db\`, so that no project gets another's requests for \`db\`. The same holds for the
project that owns the network. Services of one stack use its own network to reach each other by their short names.

## Exceptions
`;

/** Returns docs/reference/policy.md: the exceptions, and each field that members cannot set freely. */
export function policyPage(): string {
  const exceptions = EXCEPTION_NAMES.map((name) => [
    code(formOf(name)),
    EXCEPTIONS[name].allows,
    EXCEPTIONS[name].risk,
  ]);
  const roots = { service: SERVICE, network: NETWORK, 'secret or config': SECRET_OR_CONFIG };
  return [
    INTRODUCTION,
    ...table(['exception', 'the project may', 'risk'], exceptions),
    ...Object.entries(roots).flatMap(([kind, rule]) => [
      `## Limited fields of a ${kind}\n`,
      ...table(['field', 'allowed values'], limitsOf(rule, [])),
    ]),
  ].join('\n');
}

function limitsOf({ limit, fields = {} }: Rule<never>, path: readonly string[]): string[][] {
  return [
    ...(limit === undefined ? [] : [[path.length === 0 ? 'the whole spec' : code(path.join('.')), limit]]),
    ...Object.entries(fields).flatMap(([name, rule]) => limitsOf(rule, [...path, name])),
  ];
}
