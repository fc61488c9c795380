import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import type { DockerAnswer } from '#test/support/docker-cli.ts';
import { SwarmLab } from '#test/support/e2e/swarm-lab.ts';
import { pageSteps } from '#test/support/page-steps.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Runs the commands of docs/backups.md. A cluster with autolock is deleted, and returns from its repository and password. */

const STEPS = new Map(pageSteps('backups.md'));
const STACK = `services:
  db:
    image: db:1
    volumes: ['data:/data']
volumes:
  data:
`;
/** The task reports whether it has started without data. */
const DOCKERFILE = `STOPSIGNAL SIGKILL
CMD ["sh", "-c", "test -e /data/orders || touch /data/was-empty; exec sleep 1000"]
`;

const folder = mkdtempSync(join(tmpdir(), 'shoal-test-backups-page-'));
test.after.always(() => rmSync(folder, { recursive: true }));

async function outputOf(command: Promise<DockerAnswer>): Promise<string> {
  const { code, out, err } = await command;
  if (code !== 0) throw new Error(`exit code ${code}: ${out}\n${err}`);
  return out.trim();
}

function follow(lab: SwarmLab, title: string): Promise<string> {
  const commands = STEPS.get(title)?.replaceAll('/mnt/backups', folder);
  if (!commands) throw new Error(`docs/backups.md has no commands under "${title}"`);
  return outputOf(lab.shell('m1', `ADDRESS=${lab.node('m1').address}\n${commands}`, folder));
}

function build(lab: SwarmLab): Promise<string> {
  return outputOf(lab.docker('m1', 'build', '-t', 'db:1', busyboxContext(join(folder, 'image'), DOCKERFILE)));
}

/** Runs a script in the task, as soon as one runs on this node. */
function inTask(lab: SwarmLab, node: string, script: string): Promise<string> {
  return waitFor(`a task on ${node} runs "${script}"`, async () => {
    const id = await outputOf(lab.docker(node, 'ps', '-q', '--filter', 'name=shop_db'));
    return id !== '' && (await outputOf(lab.docker(node, 'exec', id, 'sh', '-c', script)));
  });
}

test.serial('a volume is backed up, restored under another name, and restored in place', async (t) => {
  await using lab = await SwarmLab.open('ebp', 1, 0);
  writeFileSync(join(folder, 'password'), 'correct horse\n');
  writeFileSync(join(folder, 'stack.yml'), STACK);
  await build(lab);
  await outputOf(lab.docker('m1', 'swarm', 'update', '--autolock'));
  await outputOf(lab.docker('m1', 'stack', 'deploy', '-d', '-c', join(folder, 'stack.yml'), 'shop'));
  await inTask(lab, 'm1', 'rm /data/was-empty && echo 503 > /data/orders');

  await follow(lab, 'Set up');
  t.regex(
    await follow(lab, 'Back up'),
    /Last backup of the managers in \S+: .* ago \(\w{8}\); schedule: @daily/,
  );
  await inTask(lab, 'm1', 'echo 0 > /data/orders');
  await follow(lab, 'Restore a volume');
  t.is(await inTask(lab, 'm1', 'cat /data/orders'), '503');
  const trial = ['run', '--rm', '--network=none', '-v', 'shop_trial:/data', 'db:1', 'cat', '/data/orders'];
  t.is(await outputOf(lab.docker('m1', ...trial)), '503');
});

test.serial('new machines restore the whole cluster, and its task never starts empty', async (t) => {
  await using lab = await SwarmLab.open('ebq', 1, 1);
  for (const node of ['w1', 'm1']) await outputOf(lab.docker(node, 'swarm', 'leave', '--force'));

  t.regex(await follow(lab, 'Restore the cluster: managers'), /The cluster is restored.*Autolock is on/s);
  const unlockKey = await outputOf(lab.docker('m1', 'swarm', 'unlock-key', '-q'));
  t.regex(unlockKey, /^SWMKEY-1-/);
  const join = /shoal swarm join .*/.exec(await follow(lab, 'Restore the cluster: nodes and images'))?.[0];
  await outputOf(lab.shell('w1', `${join} --advertise-addr ${lab.node('w1').address}`, folder));
  await build(lab);
  const update = ['--detach', '--image', 'db:1', '--constraint-add', 'node.role==worker', 'shop_db'];
  await outputOf(lab.docker('m1', 'service', 'update', ...update));
  await waitFor('the old node is down', async () =>
    /Down/.test(await outputOf(lab.shoal('m1', 'node', 'ls'))),
  );
  t.is(await outputOf(lab.docker('w1', 'ps', '-aq')), '', 'the task waits');

  t.regex(await follow(lab, 'Restore the cluster: volumes'), /shop_data +w1 +ready/);
  t.is(await inTask(lab, 'w1', 'ls /data; cat /data/orders'), 'orders\n503');
});
