import { deepStrictEqual } from 'node:assert';
import type { ChildProcess } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { type DockerAnswer, DockerCli } from '#test/support/docker-cli.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { releaseTest } from '#test/support/suite.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* Builds by docker's plugins buildx and compose, as users run them, on a single daemon. */

const name = uniqueName('bk');
const daemon = new LoneDaemon(name);
const cli = new DockerCli(name);

test.before(async () => {
  await daemon.up(timeLimit());
  await docker('build', '-t', 'busybox', busyboxContext(join(daemon.folder, 'base')));
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  await daemon.down();
});

/** Runs the client as on a machine where BuildKit is its default. */
function tryDocker(...args: readonly string[]): Promise<DockerAnswer> {
  return cli.run(daemon.socket, args, { env: { DOCKER_BUILDKIT: '1' } });
}

async function docker(...args: readonly string[]): Promise<string> {
  const { code, out, err } = await tryDocker(...args);
  if (code === 0) return out.trim();
  throw new Error(`docker ${args.join(' ')}: exit ${code}: ${err || out}`);
}

function folderWith(title: string, files: Readonly<Record<string, string>>): string {
  const folder = join(daemon.folder, 'contexts', title);
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  return folder;
}

test.serial(
  'docker build: prints the id with -q, writes it with --iidfile, and the image runs',
  async (t) => {
    const folder = folderWith('plain', {
      Dockerfile: 'FROM busybox\nCOPY . /app\nCMD ["cat", "/app/hello"]\n',
      hello: 'hi',
    });
    const id = await docker('build', '-q', '--iidfile', join(folder, '../id'), folder);
    t.regex(id, /^sha256:[0-9a-f]{64}$/);
    t.is(readFileSync(join(folder, '../id'), 'utf8'), id);
    t.is(await docker('run', '--rm', id), 'hi');
  },
);

test.serial(
  'docker run: a container that starts right after the build of a large folder sees all files',
  async (t) => {
    const many = Array.from({ length: 2000 }, (_, at) => [`src/${at % 20}/${at}`, `${at}`]);
    const Dockerfile = 'FROM busybox\nCOPY src /src\nCMD ["sh", "-c", "cat /src/*/* | wc -c"]\n';
    const folder = folderWith('many', { Dockerfile, ...Object.fromEntries(many) });
    const id = await docker('build', '-q', folder);
    t.is(await docker('run', '--rm', id), String(many.map(([, content]) => content).join('').length));
  },
);

test.serial('compose: builds and starts the services', async (t) => {
  const folder = folderWith('compose', {
    'compose.yaml': 'services:\n  web:\n    build: .\n    image: example/web\n',
    Dockerfile: 'FROM busybox\nRUN echo from compose > /hello\nCMD ["cat", "/hello"]\n',
  });
  const project = ['compose', '--project-directory', folder, '-f', join(folder, 'compose.yaml')];
  await docker(...project, 'build');
  const { code, out, err } = await tryDocker(...project, 'up', '--build');
  t.is(code, 0, err);
  t.regex(out, /from compose/);
  await docker(...project, 'down');
});

test.serial('bake: a target builds on the result of another one', async (t) => {
  const bake = `group "default" { targets = ["base", "app"] }
target "base" { context = "base" }
target "app" {
  context = "app"
  contexts = { start = "target:base" }
  tags = ["example/baked"]
}
`;
  const folder = folderWith('bake', {
    'docker-bake.hcl': bake,
    'base/Dockerfile': 'FROM busybox\nRUN echo base > /base\n',
    'app/Dockerfile': 'FROM start\nRUN echo app >> /base\nCMD ["cat", "/base"]\n',
  });
  const hcl = join(folder, 'docker-bake.hcl');
  const sets = ['base', 'app'].flatMap((target) => ['--set', `${target}.context=${join(folder, target)}`]);
  await docker('buildx', 'bake', '-f', hcl, ...sets);
  t.is(await docker('run', '--rm', 'example/baked'), 'base\napp');
});

/** Resolves when the client has printed the text, or has ended. */
async function printed(client: ChildProcess, wanted: string): Promise<void> {
  let text = '';
  for await (const chunk of client.stderr ?? []) {
    text += String(chunk);
    if (text.includes(wanted)) return;
  }
}

releaseTest('client killed at any moment: nothing is left, and the next build works', async (t) => {
  const folder = folderWith('killed', { Dockerfile: 'FROM busybox\nARG N\nRUN echo $N\nRUN sleep 1000\n' });
  const before = await daemon.idleFootprint();
  const moments = ['instance using', 'load build definition', 'load .dockerignore', 'RUN echo', 'RUN sleep'];
  for (const [index, moment] of moments.entries()) {
    const args = ['buildx', 'build', '--progress=plain', '--build-arg', `N=${index}`, folder];
    const client = cli.start(daemon.socket, args);
    const ended = new Promise((resolve) => client.once('exit', resolve));
    await printed(client, moment);
    client.kill(index % 2 === 0 ? 'SIGINT' : 'SIGKILL');
    await ended;
    await waitFor('the end of the build', async () => {
      deepStrictEqual(await daemon.footprint(), before);
      return true;
    });
  }
  const next = folderWith('next', { Dockerfile: 'FROM busybox\nRUN true\n' });
  t.is((await tryDocker('build', next)).code, 0);
});

/** A full run uses SHOAL_TEST_KILLS=200. SHOAL_TEST_SEED=n repeats the clients from number n on. */
const KILLS = Number(process.env['SHOAL_TEST_KILLS'] ?? 5);
const SEED = Number(process.env['SHOAL_TEST_SEED'] ?? 1);
const CLIENTS_AT_ONCE = 10;
/** Clients are killed within this time after their start. */
const LIVES_MS_MAX = 1_500;

const STAGES = `FROM busybox AS files
ARG N
COPY . /files
RUN --mount=type=cache,target=/cache echo $N >> /cache/log
FROM busybox
COPY --from=files /files /files
RUN --mount=type=bind,target=/context ls /context
`;

async function killClient(folder: string, seed: number): Promise<void> {
  const random = seededRandom(seed);
  const client = cli.start(daemon.socket, ['buildx', 'build', '--build-arg', `N=${seed}`, folder]);
  const ended = new Promise((resolve) => client.once('exit', resolve));
  client.stderr?.resume();
  await sleep(randomInt(random, LIVES_MS_MAX));
  client.kill(seed % 2 === 0 ? 'SIGINT' : 'SIGKILL');
  await ended;
}

test.serial('clients killed at random moments: nothing is left, and the next build works', async (t) => {
  t.timeout(60_000 * KILLS);
  const folder = folderWith('random', { Dockerfile: STAGES, 'a/one': '1', 'b/two': '2' });
  await docker('build', folder);
  const before = await daemon.idleFootprint();
  for (let seed = SEED; seed < SEED + KILLS; seed += CLIENTS_AT_ONCE) {
    const seeds = Array.from(
      { length: Math.min(CLIENTS_AT_ONCE, SEED + KILLS - seed) },
      (_, at) => seed + at,
    );
    await Promise.all(seeds.map((one) => killClient(folder, one)));
    await waitFor(`the end of the builds, SHOAL_TEST_SEED=${seed}`, async () => {
      deepStrictEqual(
        (await daemon.footprint()).filter((line) => !before.includes(line)),
        [],
      );
      return true;
    });
    const { code, err } = await tryDocker('build', '--build-arg', `N=next${seed}`, folder);
    t.is(code, 0, `SHOAL_TEST_SEED=${seed}: ${err}`);
  }
});

test.serial('--add-host host-gateway: stands for this machine', async (t) => {
  const folder = folderWith('gate', { Dockerfile: 'FROM busybox\nRUN grep gate /etc/hosts\n' });
  const { code, err } = await tryDocker(
    'build',
    '--progress=plain',
    '--add-host',
    'gate:host-gateway',
    folder,
  );
  t.is(code, 0, err);
  t.regex(err, /172\.\d+\.\d+\.1\s+gate/);
});
