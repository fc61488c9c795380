import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import type { DockerAnswer } from '#test/support/docker-cli.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The files that a task passes on to its successor. */

const QUICK = { update_config: { monitor: '1ms' }, rollback_config: { monitor: '1ms' } };
const APP = {
  ...{ image: 'web:1', init: true, stop_grace_period: '1s', restart: 'always', deploy: QUICK },
  command: ['sh', '-c', 'until rm /crash 2>/dev/null; do sleep 0.2; done; exit 1'],
};

/** A stack with the one service `app`. */
class Stack {
  readonly #cluster: E2eCluster;
  readonly #name: string;
  readonly #folder: string;

  constructor(cluster: E2eCluster, name: string) {
    this.#cluster = cluster;
    this.#name = name;
    this.#folder = join(cluster.folder, name);
    mkdirSync(this.#folder, { recursive: true });
  }

  write(name: string, text: string): string {
    writeFileSync(join(this.#folder, name), text);
    return join(this.#folder, name);
  }

  async deploy(app: object): Promise<DockerAnswer> {
    const file = this.write('compose.yaml', JSON.stringify({ services: { app: { ...APP, ...app } } }));
    return await this.#cluster.tryShoal('m1', ['deploy', '-f', file, '--observe', '0s', this.#name]);
  }

  async run(script: string): Promise<string> {
    const args = ['service', 'exec', `${this.#name}_app`, '--', 'sh', '-c', script];
    return (await this.#cluster.tryShoal('m1', args)).out.trim();
  }

  async crash(): Promise<void> {
    await this.run('touch /dev/shm/old /crash');
    await waitFor(
      'a new task runs',
      async () => (await this.run('[ -e /dev/shm/old ] || echo new')) === 'new',
    );
  }
}

test.serial('own files outlive a crash, a stop and a restart, but not --force', (t) =>
  withSharedPair(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const stack = new Stack(cluster, 'own');
    const deploy = { ...QUICK, update_config: { monitor: '1ms', order: 'start-first' } };
    t.like(await stack.deploy({ deploy }), { code: 0 });
    const note = (word: string): Promise<string> => stack.run(`echo ${word} >>/notes; xargs </notes`);
    await note('installed');
    await stack.crash();
    await note('crashed');
    await cluster.shoal('m1', ['stop', 'own_app']);
    await cluster.shoal('m1', ['start', 'own_app']);
    await note('stopped');
    await cluster.shoal('m1', ['restart', 'own_app']);
    t.is(await note('restarted'), 'installed crashed stopped restarted');
    await cluster.docker('m1', 'service', 'update', '--force', 'own_app');
    t.is(await note('forced'), 'forced');
  }),
);

test.serial('writes to a bound file outlive a crash and updates, and no change discards them unasked', (t) =>
  withSharedPair(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const stack = new Stack(cluster, 'bound');
    const volumes = ['./users:/users'];
    stack.write('users', 'admin\n');
    t.like(await stack.deploy({ volumes }), { code: 0 });
    await stack.run('echo alice >>/users');
    await stack.crash();
    t.like(await stack.deploy({ volumes, environment: { V: '2' } }), { code: 0 });
    stack.write('users', 'root\n');
    const { out, err } = await stack.deploy({ volumes });
    t.regex(out + err, /both a task and the project have changed \/users/);
    t.is(await stack.run('xargs </users'), 'admin alice');
    t.regex((await stack.deploy({ volumes: ['./users:/users:ro'] })).err, /--accept data-left:app/);
    for (const between of [['status'], ['scale', 'bound_app=1']]) {
      await cluster.tryShoal('m1', between);
      t.regex((await cluster.tryShoal('m1', ['scale', 'bound_app=0'])).err, /has changed the bound file/);
    }
    const [node = ''] = await cluster.lines('m1', 'service', 'ps', '--format', '{{.Node}}', 'bound_app');
    const drain = await cluster.tryShoal('m1', ['node', 'drain', node]);
    await cluster.tryShoal('m1', ['node', 'activate', node]);
    t.regex(`${drain.err}exit ${drain.code}`, /bound_app cannot leave .* "shoal cp".*exit 1$/s);
  }),
);

test.serial('an anonymous volume keeps its data when it gets a name, also if that update fails', (t) =>
  withSharedPair(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const stack = new Stack(cluster, 'adopted');
    // The managers cannot name the volume of an image that does not exist yet.
    const image = '127.0.0.1:1/adopted:1';
    const file = stack.write('swarm.yaml', JSON.stringify({ services: { app: { ...APP, image } } }));
    await cluster.docker('m1', 'stack', 'deploy', '--detach', '--resolve-image=never', '-c', file, 'adopted');
    const dockerfile = stack.write('Dockerfile', 'FROM web:1\nVOLUME /rows\n');
    await cluster.docker('m1', 'build', '-t', image, dirname(dockerfile));
    await waitFor(
      'the task runs',
      async () => (await stack.run('echo orders | tee /rows/table')) === 'orders',
    );
    t.notRegex(await cluster.docker('m1', 'service', 'inspect', 'adopted_app'), /rows/);
    const failed = await stack.deploy({ image, init: false, command: ['/missing'] });
    t.regex(failed.out + failed.err, /rolled back/i);
    t.is(await stack.run('cat /rows/table'), 'orders');
    t.like(await stack.deploy({ image }), { code: 0 });
    await stack.crash();
    t.is(await stack.run('cat /rows/table'), 'orders');
  }),
);
