import { Command } from 'commander';
import type { Loose } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import type { ProviderJson, ProviderView } from '#proto/api/single-sign-on.ts';
import { invalid } from '#proto/base/errors.ts';
import { rolesText } from '#proto/text/access.ts';
import { clientFor, collectValues } from '../../context.ts';
import { printJson, printTable } from '../../output.ts';
import { inputLines } from '../../secret-input.ts';
import { readTextFile } from '../../text-file.ts';
import { addRoleCommands, parseLifetime } from '../roles.ts';
import { authorityOption } from './authority-option.ts';

interface SetOpts {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecretFile?: string;
  readonly ca?: string;
  readonly redirectUri?: string;
  readonly scope?: readonly string[];
  readonly nameClaim?: string;
  readonly groupsClaim?: string;
  readonly lifetime?: number;
}

/** `shoal sso …`. */
export function ssoCommand(): Command {
  const sso = new Command('sso');
  addSet(sso);
  sso
    .command('show')
    .description('Show the provider, and the roles of its groups')
    .option('--json', 'print JSON', false)
    .action(async ({ json }: { json: boolean }) => {
      const provider = await callApi(clientFor(sso), 'GET /shoal/access/sso');
      if (json) printJson(provider);
      else printProvider(provider);
    });
  addRoleCommands(sso, 'group', (Group, change) =>
    callApi(clientFor(sso), 'POST /shoal/access/sso/groups', { body: { Group, ...change } }),
  );
  sso
    .command('rm')
    .description('Remove the provider with the roles of its groups, and end its logins')
    .action(async () => {
      await callApi(clientFor(sso), 'DELETE /shoal/access/sso');
      console.log('Single sign-on is off, and its logins have ended.');
    });
  return sso;
}

function addSet(sso: Command): void {
  sso
    .command('set')
    .description('Set the provider, or replace all its settings')
    .requiredOption('--issuer <url>', 'the URL of the provider, as in its tokens')
    .requiredOption('--client-id <id>', 'the client that is registered there for this cluster')
    .option('--client-secret-file <file>', 'the secret of the client; - for the standard input')
    .addOption(authorityOption())
    .option('--redirect-uri <uri>', 'where the browser returns to (default: http://127.0.0.1:8250/callback)')
    .option(
      '--scope <name>',
      'a scope to ask for (repeatable; default: profile, email, groups)',
      collectValues,
    )
    .option('--name-claim <claim>', "the claim with a person's name (default: preferred_username)")
    .option('--groups-claim <claim>', "the claim with a person's groups (default: groups)")
    .option('--lifetime <duration>', 'how long a login lasts (default: 12h)', parseLifetime)
    .action(async (opts: SetOpts) => {
      const client = clientFor(sso);
      await callApi(client, 'POST /shoal/access/sso', { body: await providerBody(opts) });
      printProvider(await callApi(client, 'GET /shoal/access/sso'));
    });
}

async function providerBody(opts: SetOpts): Promise<Loose<ProviderJson>> {
  return {
    Issuer: opts.issuer,
    Authority: opts.ca,
    ClientID: opts.clientId,
    ClientSecret: opts.clientSecretFile === undefined ? undefined : await readSecret(opts.clientSecretFile),
    RedirectUri: opts.redirectUri,
    Scopes: opts.scope,
    NameClaim: opts.nameClaim,
    GroupsClaim: opts.groupsClaim,
    LifetimeSeconds: opts.lifetime,
  };
}

async function readSecret(file: string): Promise<string> {
  const secret = (file === '-' ? (await inputLines()).join('\n') : readTextFile(file)).trim();
  if (secret === '') throw invalid(`--client-secret-file ${file} is empty: leave it out for a public client`);
  return secret;
}

function printProvider(provider: ProviderView): void {
  const { Issuer, ClientID, HasClientSecret, RedirectUri, Scopes, NameClaim, GroupsClaim, Groups } = provider;
  console.log(`Issuer:        ${Issuer}${provider.HasAuthority ? ', with a private certificate' : ''}`);
  console.log(`Client:        ${ClientID}, ${HasClientSecret ? 'with' : 'without'} a secret`);
  console.log(`Redirect URI:  ${RedirectUri}`);
  console.log(`Scopes:        ${Scopes.join(' ')}`);
  console.log(`Claims:        ${NameClaim}, ${GroupsClaim}`);
  console.log(`Lifetime:      ${Number((provider.LifetimeSeconds / 3_600).toPrecision(3))}h\n`);
  if (Groups.length === 0) console.log('No group has a role yet: "shoal sso grant" gives one.');
  else
    printTable(
      ['GROUP', 'ROLES'],
      Groups.map((group) => [group.Group, rolesText(group)]),
    );
}
