import test from 'ava';
import type { ContainerState } from '#agent/core/containers/container-types.ts';
import {
  ContainerController,
  type ContainerControllerModules,
} from '#agent/exec/container/container-controller.ts';
import type { ResourceClaims } from '#agent/exec/container/resource-claims.ts';
import { containerOf } from '#agent/exec/container/spec.ts';
import { TaskFiles } from '#agent/exec/container/task-files.ts';
import { type TaskContext, TemporaryError } from '#agent/exec/executor.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Privileges, TaskSpec } from '#proto/types/specs.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

function contextOf(task: Partial<TaskSpec> = {}): TaskContext {
  return {
    task: { id: 'task1', serviceId: 'svc1', slot: 1, networks: [] },
    revision: { serviceName: 'web', serviceLabels: {}, task: { container: { image: 'web:1' }, ...task } },
    node: { nodeId: 'node1', hostname: 'alpha' },
    networks: [],
  } as unknown as TaskContext;
}

const WITHOUT_RESOURCES: Pick<ResourceClaims, 'claim'> = { claim: (_context, create) => create([]) };

/** Returns the controller of a task whose image pull fails with this error. */
function without(reason: ShoalError): ContainerController {
  const images = { ensure: () => Promise.reject(reason) };
  const containers = {
    withLabel: () => [],
    create: () => Promise.reject(new Error('made without its image')),
  };
  return new ContainerController(contextOf(), {
    images,
    containers,
    files: new TaskFiles(),
    claims: WITHOUT_RESOURCES,
  } as unknown as ContainerControllerModules);
}

test('container: resource limits are applied, reservations are not', (t) => {
  const limits = { nanoCpus: 500_000_000, memoryBytes: 64 << 20, pids: 40 };
  const resources = { limits, reservations: { memoryBytes: 16 << 20 } };
  const { hostConfig } = containerOf(contextOf({ resources })).request;
  t.like(hostConfig, { NanoCpus: limits.nanoCpus, Memory: limits.memoryBytes, PidsLimit: limits.pids });
  t.is(hostConfig.MemoryReservation, undefined);
});

test('container: swap is added to the memory limit; -1 is unlimited swap or default swappiness', (t) => {
  const limits = { memoryBytes: 64 };
  const hostOf = (resources: NonNullable<TaskSpec['resources']>) =>
    containerOf(contextOf({ resources: { limits, ...resources } })).request.hostConfig;
  t.like(hostOf({ swapBytes: 36, memorySwappiness: 0 }), { MemorySwap: 100, MemorySwappiness: 0 });
  t.like(hostOf({ swapBytes: 0, memorySwappiness: -1 }), { MemorySwap: 64, MemorySwappiness: undefined });
  t.is(hostOf({ swapBytes: -1 }).MemorySwap, -1);
  t.is(hostOf({}).MemorySwap, undefined);
});

test('container: has the generic resources of its task in its environment, and those that are devices', (t) => {
  const resources = ['/dev/dri/renderD128', 'UUID1'].map((named) => ({ kind: 'gpu', named }));
  const container = { image: 'web:1', env: ['A=1'], devices: [{ pathOnHost: '/dev/fuse' }] };
  const { request, extras } = containerOf(contextOf({ container }), {
    resources,
    devices: ['/dev/dri/renderD128'],
  });
  t.deepEqual(request.config.Env, ['A=1', 'DOCKER_RESOURCE_GPU=/dev/dri/renderD128,UUID1']);
  t.deepEqual(
    request.hostConfig.Devices?.map(({ PathInContainer }) => PathInContainer),
    ['/dev/fuse', '/dev/dri/renderD128'],
  );
  t.deepEqual(extras.resources, resources);
});

test('container: has the host settings and mounts of its service', (t) => {
  const { hostConfig } = containerOf(
    contextOf({
      container: {
        image: 'web:1',
        privileged: true,
        devices: [{ pathOnHost: '/dev/fuse' }],
        shmSize: 5,
        pidMode: 'host',
        ipcMode: 'none',
        cgroupnsMode: 'host',
        privileges: { noNewPrivileges: true },
        securityOpt: ['label=disable'],
        mounts: [
          { type: 'image', source: 'data', target: '/d', image: { subpath: 'a' } },
          { type: 'bind', source: '/b', target: '/b', readOnly: true, bind: { readOnlyNonRecursive: true } },
          { type: 'tmpfs', target: '/t', tmpfs: { options: [['exec']] } },
        ],
      },
    }),
  ).request;
  t.like(hostConfig, {
    Privileged: true,
    ShmSize: 5,
    PidMode: 'host',
    IpcMode: 'none',
    CgroupnsMode: 'host',
  });
  t.deepEqual(hostConfig.Devices, [
    { PathOnHost: '/dev/fuse', PathInContainer: '/dev/fuse', CgroupPermissions: 'rwm' },
  ]);
  t.deepEqual(hostConfig.SecurityOpt, ['no-new-privileges', 'label=disable']);
  t.deepEqual(hostConfig.Mounts, [
    { Type: 'image', Source: 'data', Target: '/d', ImageOptions: { Subpath: 'a' } },
    { Type: 'bind', Source: '/b', Target: '/b', ReadOnly: true, BindOptions: { ReadOnlyNonRecursive: true } },
    { Type: 'tmpfs', Target: '/t', TmpfsOptions: { Options: [['exec']] } },
  ]);
});

test('container: seccomp, AppArmor and SELinux settings of the service are applied', (t) => {
  const security = (privileges: Privileges): unknown =>
    containerOf(contextOf({ container: { image: 'web:1', privileges } })).request.hostConfig.SecurityOpt;
  const profile = Buffer.from('{"defaultAction":"SCMP_ACT_ALLOW"}').toString('base64');
  t.is(security({ seccomp: { mode: 'default' }, apparmor: { mode: 'default' } }), null);
  t.deepEqual(security({ noNewPrivileges: true, seccomp: { mode: 'custom', profile } }), [
    'no-new-privileges',
    'seccomp={"defaultAction":"SCMP_ACT_ALLOW"}',
  ]);
  t.deepEqual(security({ seccomp: { mode: 'unconfined' }, apparmor: { mode: 'disabled' } }), [
    'seccomp=unconfined',
    'apparmor=unconfined',
  ]);
  const context = { disable: false, user: '', role: '', type: 'web_t', level: 's0:c1' };
  t.deepEqual(security({ selinuxContext: context }), ['label=type:web_t', 'label=level:s0:c1']);
  t.deepEqual(security({ selinuxContext: { ...context, disable: true, type: '', level: '' } }), [
    'label=disable',
  ]);
});

test('prepare: pulls the image with the credentials of the service', async (t) => {
  const requests: unknown[] = [];
  const registryAuth = { username: 'me', password: 'pw' };
  const controller = new ContainerController(contextOf({ container: { image: 'web:1', registryAuth } }), {
    images: { ensure: async (image: string, auth: unknown) => void requests.push({ image, auth }) },
    containers: { withLabel: () => [], create: async () => undefined },
    files: new TaskFiles(),
    claims: WITHOUT_RESOURCES,
  } as unknown as ContainerControllerModules);
  await controller.prepare(new AbortController().signal);
  t.deepEqual(requests, [{ image: 'web:1', auth: registryAuth }]);
});

test('prepare: pulls mounted images too; only the registry of the service gets its credentials', async (t) => {
  const requests: unknown[] = [];
  const registryAuth = { username: 'me', password: 'pw' };
  const mounts = ['own.example/data', 'other.example/data'].map((source, at) => ({
    type: 'image' as const,
    source,
    target: `/${at}`,
  }));
  const container = { image: 'own.example/web:1', registryAuth, mounts };
  const controller = new ContainerController(contextOf({ container }), {
    images: { ensure: async (image: string, auth: unknown) => void requests.push([image, auth]) },
    containers: { withLabel: () => [], create: async () => undefined },
    folders: { fill: async () => [] },
    files: new TaskFiles(),
    claims: WITHOUT_RESOURCES,
  } as unknown as ContainerControllerModules);
  await controller.prepare(new AbortController().signal);
  t.deepEqual(requests, [
    ['own.example/web:1', registryAuth],
    ['own.example/data', registryAuth],
    ['other.example/data', undefined],
  ]);
});

test("prepare: a missing image ends the task with Docker's message and the reason", async (t) => {
  const signal = new AbortController().signal;
  const nobody = without(new ShoalError('NOT_FOUND', 'manifest for web:1 not found: manifest unknown'));
  await t.throwsAsync(nobody.prepare(signal), {
    code: 'NOT_FOUND',
    message: 'No such image: web:1: manifest for web:1 not found: manifest unknown',
  });
});

test('prepare: an unreachable registry is a temporary error', async (t) => {
  const signal = new AbortController().signal;
  const silent = without(new ShoalError('UNAVAILABLE', 'connection refused'));
  await t.throwsAsync(silent.prepare(signal), {
    instanceOf: TemporaryError,
    message: 'No such image: web:1: connection refused',
  });
});

/** Returns the controller of a task whose container has this state after its start. */
function startedWith(
  state: Partial<ContainerState>,
  start: () => Promise<void> = async () => undefined,
  context = contextOf(),
) {
  let status: ContainerState['Status'] = 'created';
  const summary = () => ({
    id: 'c1',
    labels: {},
    ports: [],
    state: { ExitCode: 0, ...state, Status: status },
  });
  const containers = {
    withLabel: () => [summary()],
    summary,
    start: () => {
      status = 'exited';
      return start();
    },
    markNotReplaced: () => undefined,
    waitUntilHealthy: async () => {
      if (!state.Running || state.Health?.Status === 'unhealthy')
        throw new ShoalError('FAILED_PRECONDITION', 'container c1 has ended');
    },
    stop: async () => undefined,
    wait: async () => ({ exitCode: state.ExitCode, oomKilled: state.OOMKilled ?? false }),
  };
  const controller = new ContainerController(context, {
    containers,
    clock: new VirtualClock(),
    portWaits: { listening: async () => undefined },
    files: new TaskFiles(),
    claims: WITHOUT_RESOURCES,
  } as unknown as ContainerControllerModules);
  return controller.start(new AbortController().signal);
}

test('start: a container that exits at once fails with its exit code, as in Docker', async (t) => {
  await t.throwsAsync(startedWith({ ExitCode: 3 }), { message: 'task: non-zero exit (3)' });
  await t.throwsAsync(startedWith({ ExitCode: 137, OOMKilled: true }), {
    message: 'task: non-zero exit (137): container was killed: out of memory',
  });
  await t.notThrowsAsync(startedWith({ ExitCode: 0 }), 'a job that is done at once has not failed');
});

test('start: a container with a health check exits by itself, is not called unhealthy', async (t) => {
  const Health = { Status: 'unhealthy', FailingStreak: 0, Log: [] } as const;
  await t.throwsAsync(startedWith({ ExitCode: 3, Health }), { message: 'task: non-zero exit (3)' });
  await t.notThrowsAsync(startedWith({ ExitCode: 0, Health }), 'a job that is done before its first check');
});

test('wait: a container becomes unhealthy and ends with 0 when it is stopped, fails with the output of its check', async (t) => {
  const exit = Promise.withResolvers<object>();
  const Health = { Status: 'unhealthy', Log: [{ ExitCode: 1, Output: 'cannot reach db\n' }] };
  const summary = () => ({ id: 'c1', state: { Running: true, ExitCode: 0, Health } });
  const containers = {
    withLabel: () => [summary()],
    summary,
    wait: () => exit.promise,
    markNotReplaced: () => undefined,
    waitUntilUnhealthy: async () => undefined,
    stop: async () => exit.resolve({ exitCode: 0, oomKilled: false }),
  };
  const controller = new ContainerController(contextOf(), {
    containers,
    clock: new VirtualClock(),
  } as unknown as ContainerControllerModules);
  t.deepEqual(await controller.wait(new AbortController().signal), {
    code: 0,
    error: 'dockerexec: unhealthy container: health check exited with 1: cannot reach db',
    fault: 'unhealthy',
  });
});

test('start: an unhealthy container is stopped and reported as unhealthy', async (t) => {
  const Health = { Status: 'unhealthy', FailingStreak: 3, Log: [] } as const;
  await t.throwsAsync(startedWith({ Running: true, ExitCode: 143, Health }), {
    message: 'task: non-zero exit (143): dockerexec: unhealthy container',
  });
});

test('start: a config that a restarted daemon has not received again is a temporary error', async (t) => {
  const configs = [
    { id: 'c1', name: 'settings', target: { name: '/settings', uid: '0', gid: '0', mode: 0o444 } },
  ];
  const context = contextOf({ container: { image: 'web:1', configs } } as unknown as Partial<TaskSpec>);
  await t.throwsAsync(startedWith({}, undefined, context), {
    instanceOf: TemporaryError,
    message: /^settings has not arrived/,
  });
});

test("start: a missing program fails with Docker's message", async (t) => {
  const start = () => Promise.reject(new Error('exec: "nope": executable file not found in $PATH'));
  await t.throwsAsync(startedWith({}, start), {
    message: 'starting container failed: exec: "nope": executable file not found in $PATH',
  });
});

test('shutdown: a container that never started is removed if it has generic resources', async (t) => {
  const done: string[] = [];
  const created = { id: 'c1', state: { Status: 'created' }, resources: [{ kind: 'gpu', named: 'a' }] };
  const controller = new ContainerController(contextOf(), {
    containers: { withLabel: () => [created], remove: async (id: string) => void done.push(`removed ${id}`) },
  } as unknown as ContainerControllerModules);
  await controller.shutdown(new AbortController().signal);
  t.deepEqual(done, ['removed c1']);
});
