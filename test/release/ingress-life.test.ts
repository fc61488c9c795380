import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { haproxyProcesses } from '#agent/core/linux/processes/haproxy.ts';
import { isAlive, type ProcessRef } from '#agent/core/linux/processes/process.ts';
import { type IngressPlace, ingressPlace } from '#agent/ingress/remove.ts';
import { instanceOf } from '#deploy/node/data-root/instance.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { ServiceGroup } from '#test/support/e2e/service-group.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { foreignListener } from '#test/support/servers/foreign-listener.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* When the HAProxy of a real daemon starts and ends. */

const name = uniqueName('il');
const daemon = new LoneDaemon(name);
const cli = new DockerCli(name);
const service = new ServiceGroup(`shoal-${name}`);

test.before(async () => {
  await service.run(() => daemon.up(timeLimit()));
  await docker('build', '-q', '-t', 'localhost/web', busyboxContext(join(daemon.folder, 'context')));
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  await daemon.down();
  await service[Symbol.asyncDispose]();
});

function docker(...args: readonly string[]): Promise<string> {
  return cli.output(daemon.socket, args);
}

function place(): IngressPlace {
  return ingressPlace(join(daemon.folder, 'run'), instanceOf(join(daemon.folder, 'data')));
}

/** Makes the node a swarm whose only route is a redirect, which needs no task. */
async function createRoute(): Promise<void> {
  await docker('swarm', 'init', '--advertise-addr', daemon.address);
  const labels = ['host=old.test', 'redirect-to=https://new.test'].flatMap((label) => [
    '-l',
    `shoal.http.${label}`,
  ]);
  await docker(
    'service',
    'create',
    '-d',
    '--name',
    'web',
    '--replicas',
    '0',
    '--no-resolve-image',
    ...labels,
    'localhost/web',
    'true',
  );
}

async function serving(): Promise<ProcessRef[]> {
  await waitFor(
    'an answer of HAProxy',
    async () => (await fetch(`http://${daemon.address}/`)).status === 404,
  );
  return await waitFor('one worker', () => {
    const processes = haproxyProcesses(place().folder);
    return processes.length === 3 && processes;
  });
}

function leftOf(processes: readonly ProcessRef[]): unknown[] {
  const { folder, group } = place();
  const groups = readCgroupLayout().roots.map((root) => join(root, `${group}.supervisors`));
  return [...processes.filter(isAlive), ...[folder, ...groups].filter((path) => existsSync(path))];
}

test.serial(
  'HAProxy waits for a taken port, outlives the daemon’s service, and ends with the swarm',
  async (t) => {
    const conditions = (): Promise<string> =>
      docker('node', 'inspect', 'self', '-f', '{{.Description.Engine.Labels}}');
    {
      await using _other = await foreignListener(daemon.namespace, 443);
      await createRoute();
      await waitFor('the condition', async () =>
        /IngressDown:port 443 is taken by \S+ \(pid/.test(await conditions()),
      );
    }
    await waitFor('the end of the condition', async () => !(await conditions()).includes('IngressDown'));
    const processes = await serving();
    await service.killAll();
    t.deepEqual(await serving(), processes);
    await service.run(() => daemon.start(timeLimit()));
    await docker('swarm', 'leave', '--force');
    t.deepEqual(leftOf(processes), []);
  },
);

test.serial('HAProxy ends with the last route, and with the removal of everything', async (t) => {
  await createRoute();
  const first = await serving();
  await docker(
    'service',
    'update',
    '-d',
    '--label-rm',
    'shoal.http.host',
    '--label-rm',
    'shoal.http.redirect-to',
    'web',
  );
  await waitFor('nothing is left of HAProxy', () => leftOf(first).length === 0);
  await docker('service', 'update', '-d', '--label-add', 'shoal.http.host=web.test', 'web');
  const second = await serving();
  const { folder } = place();
  await daemon.end('SIGTERM');
  await daemon.removeEverything();
  t.deepEqual([second.filter(isAlive), existsSync(folder)], [[], false]);
});
