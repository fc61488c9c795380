import test from 'ava';
import { loadStack } from '#deploy/cli/compose/load.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { composeProjects, machineVariables } from '#test/support/e2e/compose-projects.ts';

/* test/release/compose-projects.test.ts deploys these projects. */

/** Translating needs no daemon. */
const SOCKET = '/nonexistent/docker.sock';
const docker = new DockerCli('projects');
test.after.always(() => docker[Symbol.dispose]());

for (const project of composeProjects())
  test(`Compose project ${project.name}: is translated without problems, with all its services`, async (t) => {
    const env = {
      ...docker.env(SOCKET),
      ...machineVariables(project, { dataRoot: '/srv', socket: SOCKET }),
    };
    const { name, stack, problems } = await loadStack({ cwd: project.folder, env });
    t.deepEqual(problems, []);
    t.is(name, project.name);
    const names = stack.Services.map(({ Name }) => Name.slice(name.length + 1));
    t.deepEqual(names.sort(), [...project.jobs, ...Object.keys(project.running)].sort());
  });
