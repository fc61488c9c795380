import test from 'ava';
import { withContainerDefaults } from '#agent/core/containers/container-defaults.ts';

const NOFILE = { Name: 'nofile', Soft: 10, Hard: 20 };
const NPROC = { Name: 'nproc', Soft: 5, Hard: 5 };

test('container defaults: used where a container has no value', (t) => {
  const defaults = {
    ...{ ulimits: [NOFILE], shmBytes: 1024, ipcMode: 'shareable', cgroupnsMode: 'private', init: true },
    ...{ noNewPrivileges: true, seccomp: 'unconfined' },
  };
  t.deepEqual(withContainerDefaults({ Memory: 7 }, defaults), {
    ...{ Memory: 7, Ulimits: [NOFILE], ShmSize: 1024, IpcMode: 'shareable', CgroupnsMode: 'private' },
    SecurityOpt: ['no-new-privileges', 'seccomp=unconfined'],
  });
});

test("container defaults: the container's own values take precedence", (t) => {
  const own = {
    ...{ Ulimits: [{ ...NOFILE, Soft: 1 }], ShmSize: 9, IpcMode: 'host', CgroupnsMode: 'host', Init: false },
    SecurityOpt: ['no-new-privileges=false', 'seccomp:builtin'],
  };
  const defaults = {
    ...{ ulimits: [NOFILE, NPROC], shmBytes: 1024, ipcMode: 'private', cgroupnsMode: 'private', init: true },
    ...{ noNewPrivileges: true, seccomp: 'unconfined' },
  };
  t.deepEqual(withContainerDefaults(own, defaults), { ...own, Ulimits: [...own.Ulimits, NPROC] });
  t.deepEqual(withContainerDefaults(own, {}), own);
});
