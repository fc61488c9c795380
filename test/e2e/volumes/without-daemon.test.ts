import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { signalDaemon } from '#deploy/local/daemon.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { JOURNAL_IMAGE, VolumeLab } from '#test/support/e2e/volume-lab.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* A task with data on its node has no substitute, so it must stay reachable while that node's daemon is down. */

const NODE_DOWN_MS_MAX = 90_000;
const SERVER = 'echo served > /data/index.html; exec httpd -f -h /data';

type Client = (host: string) => Promise<string>;

function createService(lab: VolumeLab, name: string, node: string, script: string, ...options: string[]) {
  const common = ['-d', '--name', name, '--network', 'back', '--constraint', `node.hostname==${node}`];
  return lab.docker('m1', 'service', 'create', ...common, ...options, JOURNAL_IMAGE, 'sh', '-c', script);
}

/** Returns a function that fetches a page from inside a new task, without the help of its node's daemon. */
async function startClient(lab: VolumeLab, name: string, node: string): Promise<Client> {
  await createService(lab, name, node, 'exec sleep 9999');
  const id = await waitFor(
    `${name} runs`,
    async () => (await lab.docker(node, 'ps', '-q', '-f', `name=${name}`)) || undefined,
  );
  const pid = await lab.docker(node, 'inspect', '-f', '{{.State.Pid}}', id);
  const inside = ['-t', pid, '--net', '--mount', '/bin/timeout', '5', '/bin/wget', '-qO-'];
  return (host) =>
    runCommand(['nsenter', ...inside, `http://${host}/`]).then(
      (page) => page.trim(),
      () => '',
    );
}

function mountOf(lab: VolumeLab, kind: 'volume' | 'bind mount'): string {
  if (kind === 'volume') return 'src=db,dst=/data';
  const path = join(lab.folder, 'data');
  mkdirSync(path);
  writeFileSync(join(path, 'rows'), '');
  return `type=bind,src=${path},dst=/data`;
}

for (const [kind, signal] of [
  ['volume', 'SIGKILL'],
  ['volume', 'SIGSTOP'],
  ['bind mount', 'SIGKILL'],
] as const)
  releaseTest(
    `${signal} for the daemon: a task with a ${kind} serves old and new clients by name`,
    async (t) => {
      t.timeout(5 * 60_000);
      await using lab = await VolumeLab.open('nod');
      await lab.buildImage();
      await lab.docker('m1', 'network', 'create', '-d', 'overlay', 'back');
      await createService(lab, 'db', 'w1', SERVER, '--mount', mountOf(lab, kind));
      const clients = [await startClient(lab, 'neighbor', 'w1'), await startClient(lab, 'old', 'w2')];
      for (const client of clients)
        await waitFor('the server responds', async () => (await client('db')) !== '');
      const container = await lab.docker('w1', 'ps', '-q', '-f', 'name=db');

      await signalDaemon(lab.swarm.node('w1'), signal);
      try {
        const isDown = async () => (await lab.swarm.nodes('m1')).get('w1')?.Status.State === 'down';
        await waitFor('the node is down', isDown, NODE_DOWN_MS_MAX);
        const newcomer = await startClient(lab, 'new', 'w2');
        await waitFor('the new client gets a response', async () => (await newcomer('db')) !== '');
        for (const client of [...clients, newcomer])
          t.deepEqual([await client('db'), await client('tasks.db')], ['served', 'served']);
        if (kind === 'volume') {
          t.regex(await lab.shoal('service ls'), /\bdb\s.*\s1\/1/);
          const { out } = await lab.swarm.shoal('m1', 'status');
          t.log(out);
          t.regex(out, /the daemon of node w1 is down, while its database still runs/);
          t.notRegex(out, /service db|\bdb\s.*failing/);
          await t.throwsAsync(lab.shoal('volume reset --yes db'), { message: /start the daemon/ });
        }
      } finally {
        if (signal === 'SIGSTOP') await signalDaemon(lab.swarm.node('w1'), 'SIGCONT');
        else await lab.swarm.start('w1');
      }
      await waitFor(
        'the node is ready',
        async () => (await lab.swarm.nodes('m1')).get('w1')?.Status.State === 'ready',
      );
      t.is(await lab.docker('w1', 'ps', '-q', '-f', 'name=db'), container);
      for (const client of clients) t.is(await client('db'), 'served');
    },
  );
