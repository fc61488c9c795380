import test from 'ava';
import { loadStack } from '#deploy/cli/compose/load.ts';
import { decodeStackRequest } from '#manager/deployments/api/request.ts';
import {
  networkViolations,
  secretOrConfigViolations,
  serviceViolations,
} from '#manager/orchestrator/policy/violations.ts';
import type { StackJson } from '#proto/api/stacks.ts';
import { unacceptedOf } from '#proto/text/plans/dangers.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { composeProjects, machineVariables } from '#test/support/e2e/compose-projects.ts';
import { releaseTest } from '#test/support/suite.ts';
import { DIGEST } from '../../../unit/manager/api/lab.ts';
import { StackLab } from '../../../unit/manager/deployments/api/stack-lab.ts';
import { ShopCluster } from '../../../unit/manager/orchestrator/policy/shop.ts';

/* test/release/compose-projects.test.ts deploys these projects. */

/** Translating needs no daemon. */
const SOCKET = '/nonexistent/docker.sock';
const docker = new DockerCli('projects');
test.after.always(() => docker[Symbol.dispose]());

/** Returns what a member of a project needs to deploy a stack: exceptions, and the values that no exception allows. */
function exceptionsFor(name: string, stack: StackJson): string[] {
  const { services, networks, secrets, configs } = decodeStackRequest(name, stack);
  const subject = new ShopCluster().subject();
  const violations = [
    ...services.flatMap((spec) => serviceViolations(subject, spec)),
    ...networks.flatMap((spec) => networkViolations(subject, spec)),
    ...secrets.flatMap((spec) => secretOrConfigViolations(subject, 'secret', spec)),
    ...configs.flatMap((spec) => secretOrConfigViolations(subject, 'config', spec)),
  ];
  return [
    ...new Set(violations.map(({ exception, field, found }) => exception ?? `${field}: ${found}`)),
  ].sort();
}

for (const [at, project] of composeProjects().entries())
  (at % 3 === 0 ? test : releaseTest)(
    `Compose project ${project.name}: is translated without problems, with all its services, and needs only the listed exceptions`,
    async (t) => {
      const env = {
        ...docker.env(SOCKET),
        ...machineVariables(project, { dataRoot: '/srv', socket: SOCKET }),
      };
      const { name, stack, problems } = await loadStack({ cwd: project.folder, env });
      t.deepEqual(problems, []);
      t.is(name, project.name);
      const names = stack.Services.map(({ Name }) => Name.slice(name.length + 1));
      t.deepEqual(names.sort(), [...project.jobs, ...Object.keys(project.running)].sort());
      t.deepEqual(exceptionsFor(name, stack), project.exceptions);
    },
  );

releaseTest(
  'Compose projects: a first deployment has no danger but a database port, and a new variable has none',
  async (t) => {
    for (const project of composeProjects()) {
      const env = {
        ...docker.env(SOCKET),
        ...machineVariables(project, { dataRoot: '/srv', socket: SOCKET }),
      };
      const { name, stack } = await loadStack({ cwd: project.folder, env });
      await using lab = await StackLab.open();
      const containers = decodeStackRequest(name, stack).services.map(({ task }) => task.container);
      for (const { image } of containers) lab.api.images.known.set(image, DIGEST);
      // The only external network of the projects.
      await lab.api.call('POST', '/networks/create', { Name: 'proxy', Driver: 'overlay' });
      const first = unacceptedOf((await lab.plan(stack, name)).Dangers);
      t.deepEqual(
        first.filter((each) => !each.startsWith('database-port:')),
        [],
        name,
      );
      await lab.deploy(stack, name);
      const Services = stack.Services.map((each) => {
        const task = each['TaskTemplate'] as { ContainerSpec: { Env?: string[] } };
        const Env = [...(task.ContainerSpec.Env ?? []), 'ADDED=1'];
        return { ...each, TaskTemplate: { ...task, ContainerSpec: { ...task.ContainerSpec, Env } } };
      });
      t.like(await lab.plan({ ...stack, Services }, name), { Unchanged: false, Dangers: [undefined] }, name);
    }
  },
);
