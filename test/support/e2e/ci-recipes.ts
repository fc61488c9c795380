import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { parse } from 'yaml';
import { textOf } from '#deploy/cli/compose/project-files.ts';
import type { IdentityProvider } from '../servers/identity-provider.ts';
import { Laptop } from './access.ts';
import type { E2eCluster } from './e2e-cluster.ts';

/* Runs the commands of deploy/examples/ci as the forges would. Only the cluster's name and fingerprint are replaced. */

export const RECIPES = join(import.meta.dirname, '../../../deploy/examples/ci');
const recipe = (name: string) => parse(readFileSync(join(RECIPES, name), 'utf8'));

export interface Forge {
  readonly cluster: E2eCluster;
  readonly provider: IdentityProvider;
  readonly fingerprint: string;
  readonly checkout: string;
  /** Whether jobs install the client that the cluster serves; otherwise they use this checkout's. */
  readonly installs: boolean;
}

/** A push to main, or what has happened to the pull request of `branch`. */
export interface Trigger {
  readonly branch?: string;
  readonly isClosed?: boolean;
}

export interface JobResult {
  readonly code: number;
  readonly output: string;
  readonly url: string;
  readonly summary: string;
}

export async function runGithub(
  forge: Forge,
  { branch = '', isClosed = false }: Trigger,
): Promise<JobResult> {
  const { env: variables, jobs } = recipe('github.yml');
  // The job for a merged pull request has the ref of main.
  const claims = {
    ref: branch && !isClosed ? 'refs/pull/7/merge' : 'refs/heads/main',
    event_name: branch ? 'pull_request' : 'push',
  };
  await using tokens = await serveGithubTokens(forge.provider, claims);
  const temp = mkdtempSync(join(forge.cluster.folder, 'runner-'));
  const files = { GITHUB_OUTPUT: join(temp, 'output'), GITHUB_STEP_SUMMARY: join(temp, 'summary') };
  for (const path of Object.values(files)) writeFileSync(path, '');
  const env = {
    ...variables,
    ...ownVariables(forge, temp),
    ...tokens.env,
    ...files,
    RUNNER_TEMP: temp,
    BRANCH: branch,
  };
  const names = [
    ...(forge.installs ? ['Install'] : []),
    'Log in',
    ...(isClosed ? ['Remove'] : ['Deploy', 'Summary']),
  ];
  using runner = new Laptop(forge.cluster.name);
  let [code, output] = [0, ''];
  for (const step of jobs.deploy.steps as { name?: string; run: string; if?: string }[]) {
    if (!names.includes(step.name ?? '') || (code !== 0 && !step.if?.startsWith('always()'))) continue;
    const answer = await runner.step(step.run, { cwd: forge.checkout, env });
    [code, output] = [code || (answer.code ?? 1), output + answer.out + answer.err];
  }
  const url = /^url=(.*)$/m.exec(readFileSync(files.GITHUB_OUTPUT, 'utf8'))?.[1] ?? '';
  return { code, output, url, summary: readFileSync(files.GITHUB_STEP_SUMMARY, 'utf8') };
}

export async function runGitlab(forge: Forge, { branch, isClosed }: Trigger): Promise<JobResult> {
  const file = recipe('gitlab.yml');
  const { id_tokens, before_script } = file['.shoal'];
  const temp = mkdtempSync(join(forge.cluster.folder, 'runner-'));
  const own = ownVariables(forge, temp);
  const SHOAL_ID_TOKEN = await forge.provider.sign({
    ...{ project_id: '4711', project_path: 'team/shop', user_login: 'bob' },
    ...{ ref_path: `refs/heads/${branch ?? 'main'}`, ref_protected: String(branch === undefined) },
    aud: id_tokens.SHOAL_ID_TOKEN.aud.replace(file.variables.SHOAL_CLUSTER, own['SHOAL_CLUSTER']),
  });
  const request = branch && { CI_MERGE_REQUEST_IID: '7', CI_MERGE_REQUEST_SOURCE_BRANCH_NAME: branch };
  const lines = [
    ...before_script.slice(forge.installs ? 1 : 2),
    ...file[isClosed ? 'remove' : '.deploy'].script,
  ];
  using runner = new Laptop(forge.cluster.name);
  const env = { ...file.variables, ...own, ...request, SHOAL_ID_TOKEN };
  const { code, out, err } = await runner.step(lines.join('\n'), {
    cwd: isClosed ? temp : forge.checkout,
    env,
  });
  const artifact = (name: string): string => (isClosed ? '' : textOf(join(forge.checkout, name)));
  return {
    code: code ?? 1,
    output: out + err,
    url: artifact('deploy.env').trim().replace('URL=', ''),
    summary: artifact('plan.txt'),
  };
}

function ownVariables({ cluster, fingerprint }: Forge, temp: string): Record<string, string> {
  const npm = { npm_config_prefix: temp, npm_config_cache: join(temp, 'cache'), npm_config_offline: 'true' };
  return {
    SHOAL_CLUSTER: cluster.node('m1').address,
    SHOAL_FINGERPRINT: fingerprint,
    ...npm,
    TMPDIR: temp,
    PATH: join(temp, 'bin'),
  };
}

async function serveGithubTokens(
  provider: IdentityProvider,
  claims: object,
): Promise<AsyncDisposable & { readonly env: object }> {
  const job = { repository_id: '123456789', repository: 'team/shop', actor: 'ann', ...claims };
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
