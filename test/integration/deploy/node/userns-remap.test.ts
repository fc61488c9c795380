import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { runCommand, runIgnoringErrors } from '#deploy/local/lan.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { releaseTest } from '#test/support/suite.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* A daemon with --userns-remap, driven by the docker client. */

/** Id of the containers' root on the machine. */
const ROOT = 1_900_000;
const DOCKERFILE = `RUN mkdir -p /etc /data /tmp /www
RUN echo root:x:0:0:root:/:/bin/sh > /etc/passwd; echo www:x:33:33:www:/:/bin/sh >> /etc/passwd
RUN echo built > /data/built; chown 33:34 /data/built; cat /proc/self/uid_map
COPY --chown=35:36 Dockerfile /data/copied
RUN echo served > /www/index.html
CMD ["sleep", "1000"]
`;
const OWNERS = 'cd /data; stat -c "%n %u:%g" *';

const name = uniqueName('un');
const USER = `shoal${name}`;
const FLAGS = ['--userns-remap', USER];
const daemon = new LoneDaemon(name);
const cli = new DockerCli(name);
const CONTEXT = join(daemon.folder, 'context');

test.before(async () => {
  await runCommand(['useradd', '--system', '--user-group', '--no-create-home', USER]);
  const ids = `${ROOT}-${ROOT + 65_535}`;
  await runCommand(['usermod', '--add-subuids', ids, '--add-subgids', ids, USER]);
  await daemon.up(timeLimit(), () => FLAGS);
  const built = await docker('build', '-t', 'box', busyboxContext(CONTEXT, DOCKERFILE));
  if (!built.includes(String(ROOT))) throw new Error(`the build did not run as user ${ROOT}: ${built}`);
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  // With the same flags, the daemon removes its state: the user must still exist.
  await daemon.down().finally(() => runIgnoringErrors(['userdel', USER]));
});

/** Returns the output of a docker command; throws if it fails. */
function docker(...args: readonly string[]): Promise<string> {
  return cli.output(daemon.socket, args);
}

/** Returns the output of a script on the machine that calls `docker`; throws if it fails. */
async function shell(script: string): Promise<string> {
  const { folder, namespace } = daemon;
  const { code, out, err } = await cli.shell(daemon.socket, script, { folder, namespace });
  if (code !== 0) throw new Error(`${script}: exit ${code}: ${err}`);
  return out;
}

async function refused(...args: string[]): Promise<string> {
  const { code, err } = await cli.run(daemon.socket, args);
  return code === 0 ? 'not refused' : err;
}

const sh = (line: string, ...flags: string[]): Promise<string> =>
  docker('run', '--rm', ...flags, 'box', 'sh', '-c', line);

/** Returns a folder that belongs to the machine's root. */
function hostFolder(name: string): string {
  const folder = join(daemon.folder, name);
  mkdirSync(folder);
  chmodSync(folder, 0o755);
  return folder;
}

test.serial(
  'userns-remap: root of a container is a subordinate user of the host and cannot change host files',
  async (t) => {
    t.is(await sh('id -u; cat /proc/self/uid_map | tr -s " "'), `0\n 0 ${ROOT} 65536`);
    const folder = hostFolder('theirs');
    t.is(
      await sh('touch /m/mine 2>/dev/null || echo denied; stat -c %u /m', '-v', `${folder}:/m`),
      'denied\n65534',
    );
    const id = await docker('run', '-d', 'box');
    t.regex(await docker('top', id), new RegExp(`^${ROOT} +\\d+ .*sleep 1000$`, 'm'));
    await docker('rm', '-f', id);
  },
);

test.serial('userns-remap: /dev/null keeps its owner after every kind of start', async (t) => {
  for (const flags of [[], ['-t'], ['-i'], ['-u', 'www'], ['--log-driver', 'none']]) {
    await docker('run', '--rm', ...flags, 'box', 'true');
    const { uid, gid } = statSync('/dev/null');
    t.deepEqual([uid, gid], [0, 0], flags.join(' '));
  }
});

test.serial('userns-remap: every user can open /dev/stdout and /dev/stderr of its container', async (t) => {
  t.is(await sh('cat /dev/stdin; echo said > /dev/stdout'), 'said');
  t.is(await sh('echo said > /dev/stdout', '-u', 'www'), 'said');
  const id = await docker('run', '-d', 'box');
  t.is(await docker('exec', id, 'sh', '-c', 'echo said > /dev/stdout; id -u'), 'said\n0');
  t.is(await docker('exec', '-u', 'www', id, 'sh', '-c', 'echo said > /dev/stdout; id -u'), 'said\n33');
  t.is(await docker('exec', '-t', id, 'tty'), '/dev/pts/0');
  await docker('rm', '-f', id);
});

test.serial('userns-remap: built images have the same file owners as without it', async (t) => {
  const owners = 'built 33:34\ncopied 35:36';
  t.is(await sh(OWNERS), owners);
  t.is(await sh(OWNERS, '--userns', 'host'), owners);
  const id = await docker(
    'run',
    '-d',
    'box',
    'sh',
    '-c',
    'rm /data/copied; touch /data/new; chown 37 /data/new',
  );
  await docker('wait', id);
  t.is(await docker('diff', id), 'C /data\nD /data/copied\nA /data/new');
  await docker('commit', id, 'changed');
  await docker('rm', id);
  const changed = 'built 33:34\nnew 37:0';
  t.is(await docker('run', '--rm', 'changed', 'sh', '-c', OWNERS), changed);
  t.is(await docker('run', '--rm', '--userns', 'host', 'changed', 'sh', '-c', OWNERS), changed);
});

test.serial(
  'userns-remap: new volumes are filled from the image, with the same owners in every container',
  async (t) => {
    const owners = 'built 33:34\ncopied 35:36';
    t.is(await sh(OWNERS, '-v', 'kept:/data'), owners);
    await sh('echo more >> /data/built; touch /data/own', '-v', 'kept:/data');
    for (const flags of [[], ['--userns', 'host']])
      t.is(await sh(OWNERS, ...flags, '-v', 'kept:/data'), `${owners}\nown 0:0`);
    t.is(await sh('touch /t/x; stat -c %u /t/x', '--tmpfs', '/t:uid=33', '-u', 'www'), '33');
    t.is(await sh('touch /data/x 2>/dev/null || echo denied', '-v', 'kept:/data:ro'), 'denied');
  },
);

test.serial(
  'a mounted image shows the owners that its own containers see, and cannot be removed',
  async (t) => {
    const part = 'type=image,source=changed,target=/m,image-subpath=data';
    t.is(
      await sh(`cd /m; stat -c "%n %u:%g" *; touch x 2>/dev/null || echo denied`, '--mount', part),
      'built 33:34\nnew 37:0\ndenied',
    );
    const id = await docker('run', '-d', '--mount', part, 'box');
    t.regex(
      await refused('rmi', '-f', await docker('images', '-q', 'changed')),
      /image is being used by running container/,
    );
    t.regex(
      await docker('inspect', '-f', '{{json .Mounts}}', id),
      /"Type":"image","Source":"changed","Destination":"\/m"/,
    );
    await docker('stop', '-t', '0', id);
    t.regex(await shell(`docker cp ${id}:/m - | tar t`), /m\/built/);
    await docker('rm', id);
  },
);

test.serial('userns-remap: docker cp and export keep the owners that the container sees', async (t) => {
  const id = await docker('run', '-d', '-v', '/vol', 'box');
  const file = join(daemon.folder, 'copied');
  writeFileSync(file, 'in\n');
  await runCommand(['chown', '40:41', file]);
  for (const phase of ['running', 'stopped']) {
    for (const place of ['tmp', 'vol']) await docker('cp', '-a', file, `${id}:/${place}/${phase}`);
    const listed = await shell(`docker cp ${id}:/data - | tar tv --numeric-owner`);
    t.regex(listed, /33\/34 .*data\/built\n.*35\/36 .*data\/copied/);
    t.regex(await shell(`docker export ${id} | tar tv --numeric-owner`), /33\/34 .*data\/built\n/);
    await docker('stop', '-t', '0', id);
  }
  await docker('start', id);
  const look = 'stat -c "%n %u:%g" /tmp/* /vol/*';
  const places = ['/tmp/running', '/tmp/stopped', '/vol/running', '/vol/stopped'];
  t.is(await docker('exec', id, 'sh', '-c', look), places.map((path) => `${path} 40:41`).join('\n'));
  await runCommand(['chown', '70000', file]);
  t.regex(
    await refused('cp', '-a', file, `${id}:/tmp/odd`),
    /Container ID 70000 cannot be mapped to a host ID/,
  );
  await docker('rm', '-f', '-v', id);
});

test.serial("userns-remap: root can change its container's network, and published ports work", async (t) => {
  const id = await docker('run', '-d', '-p', '18080:80', 'box', 'httpd', '-f', '-p', '80', '-h', '/www');
  const answer = (): Promise<string> => fetch(`http://${daemon.address}:18080/`).then((got) => got.text());
  t.is(await waitFor('an answer', () => answer().catch(() => undefined)), 'served\n');
  t.is(
    await sh('wget -qO- 127.0.0.1; ls /sys/class/net | tr "\\n" " "', '--network', `container:${id}`),
    'served\neth0 lo',
  );
  t.is(await sh('wget -qO- 127.0.0.1', '--userns', 'host', '--network', `container:${id}`), 'served');
  t.regex(await sh('ps', '--pid', `container:${id}`), /1 root +httpd/);
  t.regex(await sh('ip link set eth0 mtu 1400; ip link show eth0', '--cap-add', 'NET_ADMIN'), /mtu 1400/);
  t.is(await sh('ping -c 1 127.0.0.1 >/dev/null && cat /proc/sys/net/ipv4/ping_group_range'), '0\t65535');
  await docker('rm', '-f', id);
});

test.serial("userns-remap: containers resolve each other's names on a user-defined network", async (t) => {
  await docker('network', 'create', 'named');
  const server = ['httpd', '-f', '-p', '80', '-h', '/www'];
  const id = await docker('run', '-d', '--name', 'server', '--network', 'named', 'box', ...server);
  t.is(await sh('wget -qO- server', '--network', 'named'), 'served');
  await docker('network', 'connect', 'bridge', id);
  t.regex(await docker('exec', id, 'sh', '-c', 'echo "#" >> /etc/hosts; ip addr show eth1'), /inet 172/);
  await docker('rm', '-f', id);
  await docker('network', 'rm', 'named');
});

test.serial('userns-remap: devices, limits, health checks and --init work; mknod is refused', async (t) => {
  t.is(await sh('echo x > /dev/void && echo written', '--device', '/dev/null:/dev/void'), 'written');
  t.is(await sh('mknod /tmp/n c 1 3 2>/dev/null || echo denied'), 'denied');
  t.is(
    await sh(
      'touch /x 2>/dev/null || echo denied; touch /tmp/y && echo written',
      '--read-only',
      '--tmpfs',
      '/tmp',
    ),
    'denied\nwritten',
  );
  t.regex(await sh('ps', '--init', '--memory', '32m'), /docker-init/);
  t.is(await sh('echo 1.2.3.4 mine >> /etc/hosts && tail -n 1 /etc/hosts'), '1.2.3.4 mine');
  const id = await docker(
    'run',
    '-d',
    '--health-cmd',
    'test $(id -u) = 0',
    '--health-interval',
    '200ms',
    'box',
  );
  const health = (): Promise<string> => docker('inspect', '-f', '{{.State.Health.Status}}', id);
  t.is(
    await waitFor('a check', async () => ((await health()) === 'starting' ? undefined : await health())),
    'healthy',
  );
  await docker('rm', '-f', id);
});

test.serial(
  'userns-remap: incompatible options are refused with Docker’s message; --userns=host disables it',
  async (t) => {
    const words: [string[], RegExp][] = [
      [['--privileged'], /privileged mode is incompatible with user namespaces\. {2}You must run/],
      [['--network', 'host'], /cannot share the host's network namespace when user namespaces are enabled/],
      [['--pid', 'host'], /cannot share the host PID namespace when user namespaces are enabled/],
    ];
    for (const [flags, message] of words) {
      t.regex(await refused('run', '--rm', ...flags, 'box', 'true'), message);
      t.regex(await sh('cat /proc/self/uid_map', ...flags, '--userns', 'host'), /^ *0 +0 +4294967295$/);
    }
    t.regex(await refused('build', '--no-cache', '--network', 'host', CONTEXT), words[1]?.[1] as RegExp);
    const id = await docker('run', '-d', '--userns', 'host', 'box');
    t.regex(
      await refused('run', '--rm', '--network', `container:${id}`, 'box', 'true'),
      /takes --userns=host/,
    );
    await docker('rm', '-f', id);
    t.regex(
      await docker('info', '-f', '{{.SecurityOptions}} {{.DockerRootDir}}'),
      new RegExp(`name=userns .*/${ROOT}\\.${ROOT}$`),
    );
  },
);

releaseTest('userns-remap: applies to tasks of services', async (t) => {
  await docker('swarm', 'init', '--advertise-addr', '127.0.0.1', '--listen-addr', '127.0.0.1:2377');
  await docker('network', 'create', '-d', 'overlay', 'wide');
  const flags = ['--detach', '--name', 'web', '--network', 'wide', '-p', '18081:80', '--replicas', '2'];
  flags.push('--label', 'shoal.api=viewer');
  await docker('service', 'create', ...flags, 'box', 'httpd', '-f', '-p', '80', '-h', '/www');
  const answer = (): Promise<string> => fetch(`http://${daemon.address}:18081/`).then((got) => got.text());
  t.is(await waitFor('an answer', () => answer().catch(() => undefined)), 'served\n');
  const [id = ''] = (await docker('ps', '-q', '-f', 'name=web')).split('\n');
  t.is(
    await docker('exec', id, 'sh', '-c', 'wget -qO- web; cat /proc/self/uid_map | tr -s " "'),
    `served\n 0 ${ROOT} 65536`,
  );
  t.is(await docker('exec', '-u', 'www', id, 'stat', '-Lc', '%F %a', '/var/run/docker.sock'), 'socket 666');
  await docker('swarm', 'leave', '--force');
});

releaseTest(
  'userns-remap: containers outlive the daemon; its state is separate from that without the flag',
  async (t) => {
    const id = await docker('run', '-d', '--name', 'lasting', 'box');
    await daemon.end('SIGKILL');
    await daemon.start(timeLimit());
    t.is(await docker('exec', id, 'id', '-u'), '0');
    await daemon.end('SIGTERM');
    await daemon.start(timeLimit(), []);
    t.is(await docker('ps', '-aq'), '');
    t.is(await docker('images', '-q'), '');
    const pid = readFileSync(join(daemon.folder, 'pid'), 'utf8');
    t.is(Number(pid), daemon.pid);
    await daemon.end('SIGTERM');
    await daemon.start(timeLimit(), FLAGS);
    t.is(await docker('ps', '--format', '{{.Names}}'), 'lasting');
    t.is(await docker('exec', id, 'id', '-u'), '0');
    t.is(await sh(OWNERS), 'built 33:34\ncopied 35:36');
  },
);
