import test from 'ava';
import { requestOfVersion } from '#agent/api/containers/create-versions.ts';
import type { CreateRequest, HostConfig, MountConfig } from '#agent/core/containers/container-types.ts';

function adapted(createRequest: CreateRequest, minor: number): CreateRequest {
  return requestOfVersion(createRequest, minor, { cgroupVersion: 2 });
}

function request(hostConfig: HostConfig = {}, more: Partial<CreateRequest> = {}): CreateRequest {
  return { config: { Image: 'x' }, hostConfig, endpoints: {}, ...more };
}

test('create: before API 1.40 the default of IpcMode is shareable', (t) => {
  t.is(adapted(request(), 39).hostConfig.IpcMode, 'shareable');
  t.is(adapted(request({ IpcMode: 'private' }), 39).hostConfig.IpcMode, 'private');
  t.is(adapted(request(), 40).hostConfig.IpcMode, undefined);
});

test('create: the current API version keeps the request unchanged', (t) => {
  const mount: MountConfig = {
    Type: 'bind',
    Source: '/a',
    Target: '/b',
    BindOptions: { CreateMountpoint: true },
  };
  const hostConfig = { Mounts: [mount], Annotations: { a: 'b' }, ConsoleSize: [1, 2] as [number, number] };
  const createRequest = request(hostConfig, {
    endpoints: { a: { MacAddress: '02:00:00:00:00:01' }, b: null },
  });
  t.deepEqual(adapted(createRequest, 51), createRequest);
});

test('create: fields newer than the requested API version are ignored', (t) => {
  const mount: MountConfig = {
    Type: 'bind',
    Source: '/a',
    Target: '/b',
    BindOptions: { CreateMountpoint: true, NonRecursive: true, Propagation: 'rslave' },
    VolumeOptions: { NoCopy: true },
  };
  const hostConfig = { Mounts: [mount], Annotations: { a: 'b' }, ConsoleSize: [1, 2] as [number, number] };
  const old = adapted(
    request(hostConfig, {
      config: { Image: 'x', Healthcheck: { Test: ['NONE'], StartInterval: 1e9 } },
      endpoints: { a: { MacAddress: '02:00:00:00:00:01', Aliases: ['b'] } },
      platform: 'linux/arm64',
    }),
    39,
  );
  t.deepEqual(old, {
    config: { Image: 'x', Healthcheck: { Test: ['NONE'] } },
    hostConfig: {
      IpcMode: 'shareable',
      Mounts: [{ Type: 'bind', Source: '/a', Target: '/b', BindOptions: { Propagation: 'rslave' } }],
    },
    endpoints: { a: { Aliases: ['b'] } },
    writableSubmounts: true,
  });
});

test('create: before API 1.41, a machine with control groups version 1 shares its cgroup namespace', (t) => {
  const modeOf = (minor: number, cgroupVersion: 1 | 2, hostConfig: HostConfig = {}) =>
    requestOfVersion(request(hostConfig), minor, { cgroupVersion }).hostConfig.CgroupnsMode;
  t.deepEqual(
    [modeOf(40, 1), modeOf(41, 1), modeOf(40, 2), modeOf(40, 1, { CgroupnsMode: 'private' })],
    ['host', undefined, undefined, 'private'],
  );
});

test('create: fields that cannot be ignored safely are refused in older API versions', (t) => {
  const refused = (createRequest: CreateRequest, minor: number, message: RegExp): void => {
    t.throws(() => adapted(createRequest, minor), { message });
    t.notThrows(() => adapted(createRequest, 51));
  };
  refused(request({}, { endpoints: { a: null, b: null } }), 43, /multiple network endpoints: a, b$/);
  const volume = { Type: 'volume', Target: '/v', VolumeOptions: { Subpath: 'x' } };
  refused(request({ Mounts: [volume] }), 44, /Subpath needs API v1\.45 or newer/);
  const bind = { Type: 'bind', Target: '/v', BindOptions: { ReadOnlyForceRecursive: true } };
  refused(request({ Mounts: [bind] }), 43, /ReadOnlyForceRecursive needs API v1\.44 or newer/);
});
