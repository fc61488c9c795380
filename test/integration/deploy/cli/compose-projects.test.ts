import test from 'ava';
import { loadStack } from '#deploy/cli/compose/load.ts';
import { decodeStackRequest } from '#manager/deployments/api/request.ts';
import {
  networkViolations,
  secretOrConfigViolations,
  serviceViolations,
} from '#manager/orchestrator/policy/violations.ts';
import type { StackJson } from '#proto/api/stacks.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { composeProjects, machineVariables } from '#test/support/e2e/compose-projects.ts';
import { releaseTest } from '#test/support/suite.ts';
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
