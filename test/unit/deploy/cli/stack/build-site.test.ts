import test from 'ava';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { findBuildSite } from '#deploy/cli/stack/build/build-site.ts';
import type { Connected } from '#deploy/cli/stack/build/builder.ts';
import { ownDockerAddress } from '#deploy/cli/stack/build/own-docker.ts';
import { StackClient } from '#deploy/cli/stack/stack-client.ts';
import type { BuilderView } from '#proto/api/builds.ts';

const ON_MANAGER = { buildOn: undefined, of: undefined };

/** A manager that answers requests about the stack, and can connect to no other. */
function managerThat(answer: (path: string) => Promise<unknown>): Connected {
  const client = new EngineClient(() => Promise.reject(new Error('no route')));
  return {
    client,
    address: 'cluster',
    stack: new StackClient('shop', { call: (_method, path) => answer(path) }),
  };
}

function viewOf(name: string): BuilderView {
  return { NodeID: name, Hostname: name, IsLocal: name === 'm1', Platform: '', Reason: 'why', Warnings: [] };
}

test('build site: a chosen manager that does not answer is left out, with a warning', async (t) => {
  const manager = managerThat(async (path) => viewOf(path.endsWith('?without=m2') ? 'm1' : 'm2'));
  t.like(await findBuildSite(manager, ON_MANAGER), {
    description: ' on m1: why',
    warnings: ['node m2 is left out: no route'],
  });
});

test('--build-on default: means DOCKER_HOST, unless that names the cluster', (t) => {
  t.is(ownDockerAddress('default', 'cluster', { DOCKER_HOST: 'unix:///a' }), 'unix:///a');
  t.is(ownDockerAddress('default', 'unix:///a', { DOCKER_HOST: 'unix:///a' }), 'default');
  t.is(ownDockerAddress('default', 'cluster', {}), 'default');
});
