/* Runs the same commands with Compose on a dockerd and with Shoal, and compares their effects. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { startDockerd } from '#test/support/compose-oracle/engines/compose-engine.ts';
import { type Engine, PROJECT, STEPS, scriptOf } from '#test/support/compose-oracle/everyday.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';

const DOCKERFILE = `ENV PATH=/bin
RUN mkdir -p /tmp /app/conf /data/sub && chmod 1777 /tmp && chmod 750 /data /data/sub && \\
    echo old >/app/conf/real && ln -s conf/real /app/link && chown -R 1000:1000 /data /app
RUN printf 'root:x:0:0::/:\\napp:x:1000:1000::/app:\\n' >/etc/passwd
WORKDIR /app
`;

/** Returns what each step prints. */
async function outputsOf(engine: Engine, socket: string, folder: string): Promise<string[]> {
  using docker = new DockerCli(`everyday-${engine}`);
  const cwd = join(folder, 'daily');
  mkdirSync(cwd, { recursive: true });
  writeFileSync(join(cwd, 'compose.yaml'), JSON.stringify(PROJECT));
  await docker.output(socket, [
    'build',
    '-q',
    '-t',
    'daily:1',
    busyboxContext(join(folder, 'image'), DOCKERFILE),
  ]);
  const outputs: string[] = [];
  for (const step of STEPS) {
    const { code, out, err } = await docker.step(scriptOf(step, engine), {
      cwd,
      env: docker.env(socket) as Record<string, string>,
    });
    outputs.push(code === 0 ? out.trim() : `failed in ${engine} with ${code}: ${out}${err}`);
  }
  return outputs;
}

test.serial(
  'everyday commands have the effects of Compose, with two replicas and a user that is not root',
  (t) =>
    withSharedNode(t, async (cluster) => {
      await using stack = new AsyncDisposableStack();
      const dockerd = await startDockerd(stack);
      const [compose, shoal] = await Promise.all([
        outputsOf('compose', dockerd.socket, dockerd.folder),
        outputsOf('shoal', cluster.node('m1').socket, cluster.folder),
      ]);
      const results = STEPS.map(({ title, inShoal }, at) => ({
        title,
        inShoal,
        compose: compose[at],
        shoal: shoal[at],
      }));
      t.deepEqual(
        results.filter((each) => each.shoal !== (each.inShoal ?? each.compose)),
        [],
      );
      t.deepEqual(
        results.filter(
          (each) => !each.compose || each.compose.startsWith('failed') || each.compose === each.inShoal,
        ),
        [],
        'each step shows an effect with Compose, and each known difference still exists',
      );
    }),
);
