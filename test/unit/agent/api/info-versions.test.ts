import test from 'ava';
import { infoOfVersion } from '#agent/api/system.ts';

const info = {
  ID: 'i',
  Runtimes: { runc: { path: 'crun', status: {} } },
  CDISpecDirs: [],
  ContainerdCommit: { ID: '' },
  RuncCommit: { ID: 'r1' },
  InitCommit: { ID: '' },
  FirewallBackend: { Driver: 'nftables' },
  RegistryConfig: { Mirrors: null },
  SecurityOptions: ['name=seccomp,profile=builtin', 'name=cgroupns'],
};

/** Returns the body as a client receives it. */
const received = (minor: number): unknown => JSON.parse(JSON.stringify(infoOfVersion(info, minor)));

test('info: the newest API version gets all fields unchanged', (t) => {
  t.deepEqual(received(54), info);
});

test('info: up to API 1.48 commits name the expected one, and there is no firewall backend', (t) => {
  t.like(received(48), {
    RuncCommit: { ID: 'r1', Expected: 'r1' },
    RegistryConfig: { AllowNondistributableArtifactsCIDRs: null, Mirrors: null },
    BridgeNfIptables: false,
  });
  t.false('FirewallBackend' in (received(48) as object));
  t.like(received(49), { BridgeNfIptables: false, FirewallBackend: { Driver: 'nftables' } });
});

test('info: up to API 1.43 runtimes have only a path', (t) => {
  t.like(received(43), { Runtimes: { runc: { path: 'crun' } } });
  t.false('CDISpecDirs' in (received(43) as object));
  t.like(received(44), { Runtimes: { runc: { path: 'crun', status: {} } }, CDISpecDirs: [] });
});

test('info: up to API 1.24 security options are names, and there is an execution driver', (t) => {
  t.like(received(24), {
    SecurityOptions: ['seccomp', 'cgroupns'],
    ExecutionDriver: '<not supported>',
  });
  t.like(received(25), { SecurityOptions: info.SecurityOptions });
});
