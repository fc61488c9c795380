import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { messageOf } from '#proto/base/errors.ts';
import {
  buildProjectImages,
  type ComposeProject,
  composeProjects,
  machineVariables,
} from '#test/support/e2e/compose-projects.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Deploys the projects of test/data/compose as they are. SHOAL_TEST_PROJECTS=gitea,rails selects some. */

const SELECTED = process.env['SHOAL_TEST_PROJECTS']?.split(',');
const PROJECTS_AT_ONCE = 5;
const STACK_LABEL = 'com.docker.stack.namespace';
const TEST_MS_MAX = 3_600_000;

// The daemon inherits this. If a stand-in is missing, the request for its public name fails inside the node's namespace.
process.env['HTTPS_PROXY'] = 'http://127.0.0.1:1';

interface TaskJson {
  readonly ID: string;
  readonly ServiceID: string;
  readonly Status: { readonly State: string; readonly ContainerStatus?: { readonly ContainerID: string } };
}

interface ServiceJson {
  readonly ID: string;
  readonly Spec: { readonly Name: string };
}

test('Compose projects: deploy unchanged and work, a second run changes nothing, and only volumes outlast them', async (t) => {
  t.timeout(TEST_MS_MAX);
  const projects = composeProjects().filter(({ name }) => SELECTED?.includes(name) ?? true);
  t.is(projects.length, SELECTED?.length ?? 25);
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    await buildProjectImages(cluster, 'm1');
    // As their instructions say, the user of `traefik` makes a network, and the user of `media` a folder.
    await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--attachable', 'proxy');
    mkdirSync(join(cluster.folder, 'media'));
    const before = await objects(cluster);
    const failures: string[][] = [];
    for (const batch of batchesOf(projects))
      failures.push(...(await Promise.all(batch.map((project) => checkProject(t, cluster, project)))));
    t.is(failures.flat().join('\n\n'), '');
    await waitFor('nothing is left', async () => (await objects(cluster)) === before).catch(() => undefined);
    t.is(await objects(cluster), before);
  });
});

/** Groups projects that publish different ports. */
function batchesOf(projects: readonly ComposeProject[]): ComposeProject[][] {
  const portsOf = ({ answers, otherPorts }: ComposeProject): number[] => [
    ...Object.keys(answers).map(Number),
    ...otherPorts,
  ];
  const batches: ComposeProject[][] = [];
  for (const project of projects) {
    const fitting = batches.find(
      (batch) =>
        batch.length < PROJECTS_AT_ONCE &&
        !batch.flatMap(portsOf).some((port) => portsOf(project).includes(port)),
    );
    if (fitting === undefined) batches.push([project]);
    else fitting.push(project);
  }
  return batches;
}

/** Returns the project's first failure, if it has one. It does not end the test of the other projects. */
async function checkProject(
  t: ExecutionContext,
  cluster: E2eCluster,
  project: ComposeProject,
): Promise<string[]> {
  const { name } = project;
  const failures: string[] = [];
  try {
    const output = await deploy(cluster, project);
    for (const warning of output.match(/^Warning: .*/gm) ?? []) t.log(`${name}: ${warning}`);
    await checkAnswers(cluster, project);
    await checkServices(cluster, project);
    const first = await stateOf(cluster, name);
    assert.match(await deploy(cluster, project), /is up to date/);
    assert.deepEqual(await stateOf(cluster, name), first);
  } catch (error) {
    failures.push(`${name}: ${messageOf(error)}`);
  }
  await cluster.docker('m1', 'stack', 'rm', name);
  const label = [`${STACK_LABEL}=${name}`];
  await waitFor(
    `${name} has no containers`,
    async () => (await cluster.get<object[]>('m1', '/containers/json', { label })).length === 0,
  );
  return failures;
}

async function deploy(cluster: E2eCluster, project: ComposeProject): Promise<string> {
  const env = machineVariables(project, { dataRoot: cluster.folder, socket: cluster.node('m1').socket });
  const run = (...more: string[]) => cluster.tryShoal('m1', ['deploy', ...more], env, project.folder);
  const first = await run();
  // An ordinary project has no other danger.
  const accepted = first.err.match(/(?<=--accept )database-port:\S+/g);
  const { code, out, err } = accepted ? await run(`--accept=${accepted.join()}`) : first;
  if (code !== 0) throw new Error(`shoal deploy: exit ${code}\n${out}${err}`);
  return out + err;
}

async function checkAnswers(cluster: E2eCluster, { answers }: ComposeProject): Promise<void> {
  for (const [port, image] of Object.entries(answers)) {
    const answer = await cluster.ask('m1', Number(port));
    assert.ok(answer.includes(image), `expected ${image} on port ${port}, found ${answer}`);
  }
}

async function checkServices(cluster: E2eCluster, { name, jobs, running }: ComposeProject): Promise<void> {
  const { services, tasks } = await stateOf(cluster, name);
  const ids = new Map(services.map(({ ID, Spec }) => [Spec.Name.slice(name.length + 1), ID]));
  assert.deepEqual([...ids.keys()].sort(), [...jobs, ...Object.keys(running)].sort());
  const taskOf = (service: string, state: string): TaskJson | undefined =>
    tasks.find(({ ServiceID, Status }) => ServiceID === ids.get(service) && Status.State === state);
  for (const job of jobs) assert.ok(taskOf(job, 'complete'), `${job} has not succeeded`);
  for (const [service, commands] of Object.entries(running)) {
    const container = taskOf(service, 'running')?.Status.ContainerStatus?.ContainerID;
    if (container === undefined) throw new Error(`${service} does not run`);
    for (const command of commands) {
      const { code, err } = await cluster.try('m1', 'exec', container, 'sh', '-c', command);
      assert.equal(code, 0, `${service}: ${command}\n${err}`);
    }
  }
}

async function stateOf(
  cluster: E2eCluster,
  stack: string,
): Promise<{ readonly services: readonly ServiceJson[]; readonly tasks: readonly TaskJson[] }> {
  const filters = { label: [`${STACK_LABEL}=${stack}`] };
  const services = await cluster.get<ServiceJson[]>('m1', '/services', filters);
  const tasks = await cluster.get<TaskJson[]>('m1', '/tasks', filters);
  return { services, tasks: tasks.map(({ ID, ServiceID, Status }) => ({ ID, ServiceID, Status })) };
}

/** Returns the names of everything that a stack may create, except volumes and images. */
async function objects(cluster: E2eCluster): Promise<string> {
  const kinds = ['service', 'secret', 'config', 'network'];
  const lists = kinds.map((kind) => cluster.docker('m1', kind, 'ls', '--format', '{{.Name}}'));
  return (await Promise.all([...lists, cluster.docker('m1', 'ps', '-a', '--format', '{{.Names}}')])).join(
    '\n',
  );
}
