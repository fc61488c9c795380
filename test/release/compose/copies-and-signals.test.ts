import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { DockerCli } from '#test/support/docker-cli.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';

/* What `shoal cp` and `shoal exec` do where Compose gives no answer to compare with. */

const APP = {
  ...{ image: 'web:1', init: true, restart: 'always', command: ['sleep', '999'], tmpfs: ['/small:size=64k'] },
  ...{ volumes: ['shared:/shared'], deploy: { replicas: 2, labels: { 'shoal.accept': 'second-writer' } } },
};
const AWAIT = 'await() { until "$@"; do sleep 0.1; done; }';

/** Deploys the service `app`, and returns what a script prints in the project's directory. */
async function outputOf(t: ExecutionContext, name: string, script: string): Promise<string[]> {
  let lines: string[] = [];
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const cwd = join(cluster.folder, name);
    mkdirSync(cwd);
    writeFileSync(
      join(cwd, 'compose.yaml'),
      JSON.stringify({ services: { app: APP }, volumes: { shared: {} } }),
    );
    using docker = new DockerCli(name);
    const opts = {
      cwd,
      env: docker.env(cluster.node('m1').socket) as Record<string, string>,
      timeoutMs: 180_000,
    };
    const { code, out, err } = await docker.step(
      `${AWAIT}\nshoal deploy --yes --observe 0s >&2\n${script}`,
      opts,
    );
    t.is(code, 0, out + err);
    lines = out.trim().split('\n');
  });
  return lines;
}

test.serial(
  'cp: a full disk keeps the old file, and replicas that share a volume get one copy',
  async (t) => {
    const script = `echo old >file; shoal cp file app:/small; head -c 200000 /dev/zero >file
    shoal cp file app:/small || echo refused
    shoal exec app sh -c 'cat /small/file; ls -A /small'
    mkdir -p tree/small; shoal cp tree app:/shared/new; shoal exec app find /shared/new -type d
    shoal cp file app.1:/shared/new/small; mount -t tmpfs -o size=64k none tree/small; trap 'umount tree/small' EXIT
    echo mine >tree/small/file; shoal cp app:/shared/new/. tree 2>&1 | grep -o 'is full' || true
    cat tree/small/file; ls -A tree/small`;
    t.deepEqual(await outputOf(t, 'copies', script), [
      ...['refused', 'old', 'file', '/shared/new', '/shared/new/small'],
      ...['is full', 'mine', 'file'],
    ]);
  },
);

test.serial("exec: a signal ends the command's children, and a second one ends the client", async (t) => {
  const script = `runs() { shoal exec app ps | grep -c " sleep $1$"; }
    set -m
    for signal in INT TERM; do
      shoal exec app sh -c 'sleep 777; echo next' </dev/null & await runs 777 >/dev/null
      kill -$signal $!; wait $! || echo $signal $?; runs 777 || true
    done
    shoal exec app sh -c 'trap "" TERM; sleep 888; true' </dev/null 2>err & await runs 888 >/dev/null
    while kill -TERM $! 2>/dev/null; do sleep 0.2; done; wait $! || echo $?; grep -o 'may still run' err`;
  t.deepEqual(await outputOf(t, 'signals', script), [
    'INT 130',
    '0',
    'TERM 143',
    '0',
    '143',
    'may still run',
  ]);
});
