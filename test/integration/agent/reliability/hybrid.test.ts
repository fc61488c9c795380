import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { openEngine } from '#agent/core/open-engine.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';

/** Returns a crun script that refuses one call with this option if the file exists. */
function refusingCrun(file: string, option: string): string {
  const refusal =
    '{"msg":"cgroups in hybrid mode not supported, drop all controllers from cgroupv2","level":"error"}';
  return `#!/bin/sh
case "$*" in
  *${option}*)
    if [ -e ${file} ]; then
      rm ${file}
      for word in "$@"; do case "$word" in --log=*) echo '${refusal}' >"\${word#--log=}" ;; esac; done
      echo 'cgroups in hybrid mode not supported' >&2
      exit 1
    fi ;;
esac
exec /usr/bin/crun "$@"
`;
}

const startsAfterRefusal = test.macro(async (t, option: string) => {
  const lab = await EngineLab.open('hybrid');
  try {
    await lab.engine[Symbol.asyncDispose]();
    const [crun, refused] = [join(lab.folder, 'crun'), join(lab.folder, 'refused')];
    writeFileSync(crun, refusingCrun(refused, option), { mode: 0o755 });
    lab.engine = await openEngine(
      {
        ...{ dataRoot: join(lab.folder, 'data'), execRoot: join(lab.folder, 'run') },
        ...{ instance: lab.instance, spawnWorkers: 1, crun },
      },
      { clock: systemClock, random: systemRandom, log: nullLog, images: lab.images, net: lab.network },
    );
    writeFileSync(refused, '');
    const SecurityOpt = [
      'seccomp={"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["acct"],"action":"SCMP_ACT_ERRNO"}]}',
    ];
    t.is((await lab.shell('echo here', {}, { SecurityOpt })).out, 'here\n');
    t.false(existsSync(refused), 'it was refused once');
  } finally {
    await lab[Symbol.asyncDispose]();
    rmSync(lab.folder, { recursive: true, force: true });
  }
  t.deepEqual(leftoversOf(lab.instance), []);
});

test(
  'hybrid control groups: if another program enables them again, containers still start',
  startsAfterRefusal,
  '--pid-file',
);
test(
  'hybrid control groups: if another program enables them again, a seccomp profile still compiles',
  startsAfterRefusal,
  '--cgroup-manager=disabled',
);

test('hybrid control groups: a daemon that ends leaves them mounted for another daemon without containers', async (t) => {
  await using _staying = await EngineLab.open('stays');
  const ending = await EngineLab.open('ends');
  const { roots } = readCgroupLayout();
  await ending[Symbol.asyncDispose]();
  const remaining = readCgroupLayout().roots;
  t.deepEqual(
    roots.filter((root) => !remaining.includes(root)),
    [],
  );
});
