import test, { type ExecutionContext } from 'ava';
import { dockerClient } from '#deploy/cli/docker-programs.ts';
import { DebianServer } from '#test/support/debian/debian-server.ts';
import { releaseFile } from '#test/support/debian/release-files.ts';
import { debianRoot } from '#test/support/debian/root-folder.ts';
import { ServerLan } from '#test/support/debian/server-lan.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Reboots of a Debian server with systemd, with the Debian package and with the archive. */

/** Stands for the service that configures the network, and records its end. */
const NETWORK_UNIT = `[Unit]
Before=network.target
Wants=network.target
[Service]
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=/bin/sh -c 'for file in /srv/*; do echo offline >>$$file; done'
[Install]
WantedBy=multi-user.target
`;

/** Needs more time after its stop signal than the daemon needs to end, and a name from the resolver. */
const DATABASE = `flush() { /busybox sleep 2; /busybox nslookup -type=a "$0". 127.0.0.11 && echo resolved >>/srv/$0; echo flushed >>/srv/$0; exit 0; }
trap flush USR1
echo started >>/srv/$0
/busybox sleep 9999 & wait
`;
const DOCKERFILE = `FROM scratch
COPY busybox database /
STOPSIGNAL SIGUSR1
ENTRYPOINT ["/busybox", "sh", "-c", ". /database"]
`;
const OLD_CRUN = '#!/bin/sh\necho crun version 0.17\n';

const closing = new AsyncDisposableStack();
let lan: ServerLan;
let root: string;

test.before(async () => {
  lan = closing.use(await ServerLan.open());
  root = await debianRoot('bookworm');
});

test.after.always(() => closing.disposeAsync());

/** Starts the container `alone` and the service `task`, which record what happens to them. */
async function startDatabases(server: DebianServer): Promise<void> {
  await server.write('/etc/systemd/system/lan.service', NETWORK_UNIT);
  await server.run('systemctl enable --now lan.service; mkdir image');
  await server.copy('/bin/busybox', 'image/busybox');
  await server.copy(dockerClient(), '/usr/local/bin/docker');
  await server.write('image/database', DATABASE);
  await server.write('image/Dockerfile', DOCKERFILE);
  await server.run(`chmod +x image/busybox /usr/local/bin/docker
    export DOCKER_HOST=unix:///run/shoal/docker.sock DOCKER_BUILDKIT=0
    docker build -q -t database image
    docker swarm init
    docker network create own
    docker run -d --name alone --network own --restart unless-stopped -v /srv:/srv database alone
    docker network create -d overlay shared
    docker service create -d --no-resolve-image --name task --network shared --restart-condition on-failure \\
      --mount type=bind,src=/srv,dst=/srv database task`);
}

/** Waits until both have started last, and returns what each has recorded since the previous call. */
async function takeRecords(server: DebianServer): Promise<string[]> {
  const read = () => Promise.all(['alone', 'task'].map((name) => server.run(`xargs </srv/${name}`)));
  await waitFor('both run', async () => (await read()).every((text) => text.endsWith('started')));
  const records = await read();
  await server.run(': >/srv/alone; : >/srv/task');
  return records;
}

async function checkReboot(t: ExecutionContext, server: DebianServer, upgrade: string): Promise<void> {
  await startDatabases(server);
  await takeRecords(server);
  await server.run(`systemctl restart shoal shoal-shutdown; ${upgrade}`);
  t.is(await server.run('cat /srv/alone /srv/task'), '', 'a restart and an upgrade leave them running');
  await server.reboot(root);
  t.deepEqual(await takeRecords(server), Array(2).fill('resolved flushed offline started'));
}

test.serial(
  'Debian package: containers stop in order before the network, and start after the boot',
  async (t) => {
    await using server = await DebianServer.boot(lan, 1, root);
    await server.copy(releaseFile('deb', lan.folder), 'shoal.deb');
    await server.run('apt-get install -y ./shoal.deb');
    await checkReboot(t, server, 'dpkg -i shoal.deb');
    await server.run('systemctl stop shoal.socket shoal');
    await server.reboot(root);
    for (const record of await takeRecords(server))
      t.regex(record, /flushed offline started$/, 'without a daemon');
  },
);

test.serial('archive: the same, on a machine whose own crun is too old', async (t) => {
  await using server = await DebianServer.boot(lan, 2, root);
  await server.write('/usr/bin/crun', OLD_CRUN);
  await server.copy(releaseFile('archive', lan.folder), 'shoal.tar.gz');
  await server.run('chmod +x /usr/bin/crun; tar -xzf shoal.tar.gz; shoal-*/install.sh');
  await checkReboot(t, server, 'shoal-*/install.sh');
});
