import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parse } from 'yaml';
import { hostAddress } from '#deploy/local/lan.ts';
import type { PortView } from '#proto/api/access.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { Laptop } from '#test/support/e2e/access.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { pageSteps } from '#test/support/page-steps.ts';
import { type IdentityProvider, startIdentityProvider } from '#test/support/servers/identity-provider.ts';
import { IS_RELEASE } from '#test/support/suite.ts';

/* Runs the commands and workflows of the manual. Only the cluster's name and the issuer are replaced. */

const HOST = 'cluster.example.com';
const COMMANDS = (new Map(pageSteps('access.md')).get('A CI job that may deploy one stack') ?? '')
  .trim()
  .split('\n');
const PAGE = readFileSync(join(import.meta.dirname, '../../../docs/single-sign-on.md'), 'utf8');
const [GITHUB, GITLAB] = [...PAGE.matchAll(/^```yaml\n(.*?)^```/gms)].map(([, text = '']): unknown =>
  parse(text),
) as [
  { jobs: { deploy: { steps: { run?: string }[] } } },
  { deploy: { id_tokens: Record<string, { aud: string }>; script: string[] } },
];
const COMPOSE =
  'services: {web: {build: ., command: sleep 1000, init: true, deploy: {update_config: {monitor: 1s}}}}';

test.serial('three commands of the manual let a job deploy one stack and no other', async (t) => {
  t.true(COMMANDS.length <= 3);
  await withSharedPair(t, async (cluster) => {
    await using provider = await startIdentityProvider(hostAddress(cluster.lan), 'http://127.0.0.1:1/');
    const host = cluster.node('m1').address;
    for (const command of COMMANDS) await administer(cluster, provider, command);
    const { Fingerprint = '' } = await cluster.get<PortView>('m1', '/shoal/access/port');
    const cwd = busyboxContext(join(cluster.folder, 'checkout'));
    writeFileSync(join(cwd, 'compose.yaml'), COMPOSE);

    await using github = await startGithub(provider);
    using runner = new Laptop(cluster.name);
    const env = { SHOAL_FINGERPRINT: Fingerprint, ...github.env };
    for (const { run = '' } of GITHUB.jobs.deploy.steps)
      if (run.startsWith('shoal ')) await runner.shoal(argumentsOf(run, host), { cwd, env });
    t.regex(await cluster.shoal('m1', ['stack', 'history', 'shop']), /ci:shop-ci:team\/shop:ann/);
    const blog = await runner.tryShoal(['deploy', 'blog'], { cwd });
    t.is(blog.code, 1);
    t.regex(blog.err, /shoal project update .*--stack/);
    const other = await runner.tryDocker([
      'network',
      'create',
      '-d=overlay',
      '--label=com.docker.stack.namespace=blog',
      'blog_net',
    ]);
    t.regex(other.err, /shoal project update .*--stack/);
    t.regex((await runner.tryDocker(['swarm', 'join-token', 'manager'])).err, /needs the right "administer"/);
    t.deepEqual(await cluster.lines('m1', 'service', 'ls', '--format={{.Name}} {{.Replicas}}'), [
      'shop_web 1/1',
    ]);

    if (IS_RELEASE) await moveToGitlab(t, { cluster, provider, runner, fingerprint: Fingerprint });
  });
});

interface Scene {
  readonly cluster: E2eCluster;
  readonly provider: IdentityProvider;
  readonly runner: Laptop;
  readonly fingerprint: string;
}

/** Replaces the rule by that for GitLab, and logs in as its workflow does. */
async function moveToGitlab(
  t: ExecutionContext,
  { cluster, provider, runner, fingerprint }: Scene,
): Promise<void> {
  const host = cluster.node('m1').address;
  await cluster.shoal('m1', ['trust', 'rm', 'shop-ci']);
  t.regex((await runner.tryDocker(['service', 'ls'])).err, /expired or revoked/);

  await administer(cluster, provider, /shoal trust add .*--gitlab.*/.exec(PAGE)?.[0] ?? '');
  const gitlab = { SHOAL_FINGERPRINT: fingerprint, ...(await gitlabTokens(provider, host)) };
  const login = argumentsOf(GITLAB.deploy.script.find((line) => line.startsWith('shoal login')) ?? '', host);
  t.regex(await runner.shoal(login, { env: gitlab }), /as ci:shop-ci:team\/shop:bob .* deployer in shop/);
  t.regex((await runner.tryShoal(login, { env: gitlab })).err, /refused the job's token .*project_id="4711"/);
  const audit = await cluster.shoal('m1', ['audit']);
  t.regex(audit, /ci:shop-ci:team\/shop:bob .*login\.ci/);
  t.notRegex(audit, /eyJ/, 'no part of a token is recorded');
}

function argumentsOf(command: string, host: string): string[] {
  return command.replace(HOST, host).split(' ').slice(1);
}

function administer(cluster: E2eCluster, provider: IdentityProvider, command: string): Promise<string> {
  const issuer = command.startsWith('shoal trust add')
    ? ['--issuer', provider.issuer, '--ca', provider.caFile]
    : [];
  return cluster.shoal('m1', [...argumentsOf(command, cluster.node('m1').address), ...issuer]);
}

/** Serves tokens as a runner of GitHub Actions does. */
async function startGithub(provider: IdentityProvider): Promise<AsyncDisposable & { readonly env: object }> {
  const job = { repository_id: '123456789', repository: 'team/shop', ref: 'refs/heads/main', actor: 'ann' };
  const server = createServer(({ url = '', headers }, reply) => {
    const query = new URL(url, 'http://runner').searchParams;
    if (headers.authorization !== 'Bearer runner' || !query.has('api-version')) reply.writeHead(403).end();
    else
      void provider
        .sign({ ...job, aud: query.get('audience') })
        .then((value) => reply.end(JSON.stringify({ value })));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/token?api-version=2.0`;
  const env = { ACTIONS_ID_TOKEN_REQUEST_URL: url, ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'runner' };
  return { env, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

/** Returns the variables that GitLab sets for `id_tokens`. */
async function gitlabTokens(provider: IdentityProvider, host: string): Promise<Record<string, string>> {
  const job = {
    project_id: '4711',
    project_path: 'team/shop',
    ref_path: 'refs/heads/main',
    user_login: 'bob',
  };
  const variables: Record<string, string> = {};
  for (const [name, { aud }] of Object.entries(GITLAB.deploy.id_tokens))
    variables[name] = await provider.sign({ ...job, aud: aud.replace(HOST, host) });
  return variables;
}
