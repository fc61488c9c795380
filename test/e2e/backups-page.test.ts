import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import type { DockerAnswer } from '#test/support/docker-cli.ts';
import { type NodeView, SwarmLab } from '#test/support/e2e/swarm-lab.ts';
import { pageSteps } from '#test/support/page-steps.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { IS_RELEASE } from '../support/suite.ts';

/* Runs the commands of docs/guides/backups.md. A cluster with autolock is deleted, and returns from its repository and password. */

const STEPS = new Map(pageSteps('guides/backups.md'));
/** No registry has it: nothing listens at this address in a node's network namespace. */
const IMAGE = '127.0.0.1:5000/db:1';
const STACK = `services:
  db:
    image: ${IMAGE}
    volumes: ['data:/data']
volumes:
  data:
    labels:
      shoal.backup.command: cp /data/orders /data/dump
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
  if (!commands) throw new Error(`docs/guides/backups.md has no commands under "${title}"`);
  return outputOf(
    lab.shell('m1', `export HOME=${folder} ADDRESS=${lab.node('m1').address}\n${commands}`, folder),
  );
}

function build(lab: SwarmLab): Promise<string> {
  return outputOf(lab.docker('m1', 'build', '-t', IMAGE, busyboxContext(join(folder, 'image'), DOCKERFILE)));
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
  t.regex(await follow(lab, 'Verify'), /read/);
  await inTask(lab, 'm1', 'echo 0 > /data/orders');
  if (IS_RELEASE) {
    await follow(lab, 'Restore a stack');
    t.is(await inTask(lab, 'm1', 'cat /data/orders'), '503');
    await outputOf(lab.shell('m1', 'shoal backup restore shop --undo --yes', folder));
    t.is(await inTask(lab, 'm1', 'cat /data/orders'), '0');
  }
  await follow(lab, 'Restore a volume');
  t.is(await inTask(lab, 'm1', 'cat /data/orders'), '503');
  const trial = ['run', '--rm', '--network=none', '-v', 'shop_trial:/data', IMAGE, 'cat', '/data/orders'];
  t.is(await outputOf(lab.docker('m1', ...trial)), '503');
});

releaseTest('new machines restore the whole cluster, and its task never starts empty', async (t) => {
  await using lab = await SwarmLab.open('ebq', 1, 1);
  for (const node of ['w1', 'm1']) await outputOf(lab.docker(node, 'swarm', 'leave', '--force'));

  t.regex(await follow(lab, 'Restore the cluster: managers'), /The cluster is restored.*Autolock is on/s);
  const unlockKey = await outputOf(lab.docker('m1', 'swarm', 'unlock-key', '-q'));
  t.regex(unlockKey, /^SWMKEY-1-/);
  const join = /shoal swarm join .*/.exec(await follow(lab, 'Restore the cluster: nodes'))?.[0];
  await outputOf(lab.shell('w1', `${join} --advertise-addr ${lab.node('w1').address}`, folder));
  // The volume then goes to the new worker. The old manager has the same name as the new one.
  const manager = await outputOf(lab.docker('m1', 'info', '--format', '{{.Swarm.NodeID}}'));
  await outputOf(lab.docker('m1', 'node', 'update', '--availability', 'drain', manager));
  await waitFor('the old node is down', async () =>
    (await lab.client('m1').call<NodeView[]>('GET', '/nodes')).some(({ Status }) => Status.State === 'down'),
  );
  t.is(await outputOf(lab.docker('w1', 'ps', '-aq')), '', 'the task waits');

  t.regex(await follow(lab, 'Restore the cluster: volumes'), /shop_data +w1 +ready/);
  t.is(await inTask(lab, 'w1', 'ls /data; cat /data/dump'), 'dump\norders\n503');
});
