import test from 'ava';
import { applicableProfile } from '#agent/core/linux/security/apparmor.ts';
import { requestedCapabilities } from '#agent/core/oci/capabilities.ts';
import { appArmorProfile, appArmorWarnings, ociProfile, seccompChoice } from '#agent/core/oci/security.ts';
import { resolveUser } from '#agent/core/oci/user.ts';

test("capabilities: Docker's default set, changed by CapAdd and CapDrop in any spelling", (t) => {
  t.is(requestedCapabilities({}).length, 14);
  t.deepEqual(requestedCapabilities({ CapDrop: ['all'], CapAdd: ['net_admin', 'CAP_SYS_TIME'] }), [
    'CAP_NET_ADMIN',
    'CAP_SYS_TIME',
  ]);
  t.false(requestedCapabilities({ CapDrop: ['MKNOD'] }).includes('CAP_MKNOD'));
  const allBut = requestedCapabilities({ CapAdd: ['ALL'], CapDrop: ['SYS_ADMIN'] });
  t.true(allBut.includes('CAP_SYS_BOOT') && !allBut.includes('CAP_SYS_ADMIN'));
  t.true(requestedCapabilities({ Privileged: true, CapDrop: ['ALL'] }).length > 30);
  t.throws(() => requestedCapabilities({ CapAdd: ['FLY'] }), {
    message: 'invalid CapAdd: unknown capability: "CAP_FLY"',
  });
});

test("seccomp option: default, unconfined or a user's profile; labels of other modules are ignored", (t) => {
  t.is(seccompChoice({}, []), 'default');
  t.is(seccompChoice({ Privileged: true }, []), 'unconfined');
  t.is(seccompChoice({ SecurityOpt: ['seccomp=unconfined', 'label=disable'] }, []), 'unconfined');
  t.deepEqual(seccompChoice({ SecurityOpt: ['seccomp={"defaultAction":"SCMP_ACT_ALLOW"}'] }, []), {
    defaultAction: 'SCMP_ACT_ALLOW',
    architectures: [],
    syscalls: [],
  });
  t.throws(() => seccompChoice({ SecurityOpt: ['seccomp={'] }, []), {
    message: /Decoding seccomp profile failed/,
  });
});

test('AppArmor: the last named profile applies, also to privileged containers', (t) => {
  const profileOf = (SecurityOpt: string[], Privileged = false): string | undefined =>
    appArmorProfile({ SecurityOpt, Privileged });
  t.is(profileOf(['apparmor=mine']), 'mine');
  t.is(profileOf(['apparmor:first', 'label=disable', 'apparmor=mine']), 'mine');
  t.is(profileOf(['apparmor=unconfined']), undefined);
  t.is(profileOf(['apparmor=mine'], true), 'mine');
  t.is(profileOf([]), undefined);
});

test('AppArmor: a profile that is not loaded is refused; without AppArmor there is a warning', (t) => {
  const list = 'docker-default-like (enforce)\nmine (complain)\n/usr/bin/x (enforce)\n';
  t.is(applicableProfile('mine', list), 'mine');
  t.is(applicableProfile('/usr/bin/x', list), '/usr/bin/x');
  t.is(applicableProfile('docker-default', list), undefined);
  t.throws(() => applicableProfile('min', list), {
    message: /^AppArmor profile min is not loaded on this machine/,
  });
  const hostConfig = { SecurityOpt: ['apparmor=mine'] };
  t.deepEqual(appArmorWarnings(hostConfig, true), []);
  t.deepEqual(appArmorWarnings({}, false), []);
  t.deepEqual(appArmorWarnings(hostConfig, false), [
    'Your kernel does not support AppArmor. The profile mine is not applied.',
  ]);
});

test("seccomp: the conditions of Docker's format depend on capabilities and architecture", (t) => {
  const action = 'SCMP_ACT_ALLOW';
  const profile = {
    defaultAction: 'SCMP_ACT_ERRNO',
    archMap: [{ architecture: 'SCMP_ARCH_X86_64', subArchitectures: ['SCMP_ARCH_X86'] }],
    syscalls: [
      { names: ['always'], action },
      { names: ['admin'], action, includes: { caps: ['CAP_SYS_ADMIN'] } },
      { names: ['not-admin'], action, excludes: { caps: ['CAP_SYS_ADMIN'] } },
      { names: ['arm'], action, includes: { arches: ['arm64'] } },
      { names: ['new'], action, includes: { minKernel: '4.8' } },
    ],
  };
  const names = (caps: string[]) => ociProfile(profile, caps, 'x64').syscalls.flatMap((rule) => rule.names);
  t.deepEqual(names([]), ['always', 'not-admin', 'new']);
  t.deepEqual(names(['CAP_SYS_ADMIN']), ['always', 'admin', 'new']);
  t.deepEqual(ociProfile(profile, [], 'x64').architectures, ['SCMP_ARCH_X86_64', 'SCMP_ARCH_X86']);
});

const passwd =
  'root:x:0:0:root:/root:/bin/sh\ndaemon:x:1:2:d:/usr/sbin:/bin/false\n# comment\nbare:x:9:9::: \n';
const group = 'root:x:0:root\nbin:x:2:\nstaff:x:50:daemon,x\n';

test('user: found by name and number, with its additional groups', (t) => {
  const who = (user: string, groupAdd: string[] = []) => resolveUser(user, groupAdd, { passwd, group });
  t.deepEqual(who(''), { uid: 0, gid: 0, additionalGids: [0], home: '/root' });
  t.deepEqual(who('daemon'), { uid: 1, gid: 2, additionalGids: [2, 50], home: '/usr/sbin' });
  t.deepEqual(who('1'), who('daemon'));
  t.deepEqual(who('daemon:staff'), { uid: 1, gid: 50, additionalGids: [50], home: '/usr/sbin' });
  t.deepEqual(who('1000:100'), { uid: 1000, gid: 100, additionalGids: [100], home: '/' });
  t.deepEqual(who('1000', ['staff', '77']).additionalGids, [0, 50, 77]);
});

test('user: unknown names and numbers out of range are refused', (t) => {
  const accounts = { passwd: '', group: '' };
  t.throws(() => resolveUser('nosuch', [], accounts), {
    message: /unable to find user nosuch: no matching entries/,
  });
  t.throws(() => resolveUser('0:nosuch', [], accounts), { message: /unable to find group nosuch/ });
  t.throws(() => resolveUser('4294967296', [], accounts), { message: /must be in range 0-2147483647/ });
  t.is(resolveUser('', [], accounts).home, '/');
});

test('seccomp: a privileged container gets the profile that it names', (t) => {
  const choiceOf = (profile: string) =>
    seccompChoice({ Privileged: true, SecurityOpt: [`seccomp=${profile}`] }, []);
  t.like(choiceOf('{"defaultAction":"SCMP_ACT_LOG"}'), { defaultAction: 'SCMP_ACT_LOG' });
  t.is(choiceOf('builtin'), 'default');
  t.is(choiceOf('unconfined'), 'unconfined');
});
