import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { DockerAnswer } from '#test/support/docker-cli.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

/* `post_start`, `pre_stop` and shared namespaces under `shoal deploy`. Programs write what they see to a folder of the test. */

class Project {
  readonly #cluster: E2eCluster;
  readonly #stack: string;
  readonly #out: string;

  constructor(cluster: E2eCluster, stack: string) {
    this.#cluster = cluster;
    this.#stack = stack;
    this.#out = join(cluster.folder, 'out');
    for (const folder of [this.#out, join(cluster.folder, 'project')]) mkdirSync(folder);
  }

  /** A service on m1 that has the test's folder as /out. */
  service(settings: object): object {
    const deploy = { placement: { constraints: ['node.hostname==m1'] }, update_config: { monitor: '1ms' } };
    return { image: 'web:1', volumes: [`${this.#out}:/out`], deploy, ...settings };
  }

  tryDeploy(services: object, others: object = {}): Promise<DockerAnswer> {
    const file = join(this.#cluster.folder, 'project/compose.yaml');
    writeFileSync(file, JSON.stringify({ name: this.#stack, services, ...others }));
    return this.#cluster.tryShoal('m1', ['deploy', '-f', file, '--yes', '--observe', '0s']);
  }

  async deploy(services: object, others: object = {}): Promise<void> {
    const { code, out, err } = await this.tryDeploy(services, others);
    if (code !== 0) throw new Error(`shoal deploy: ${out}${err}`);
  }

  write(name: string): void {
    writeFileSync(join(this.#out, name), '');
  }

  lines(): string[] {
    const path = join(this.#out, 'log');
    return existsSync(path) ? readFileSync(path, 'utf8').trimEnd().split('\n') : [];
  }

  /** Returns `ID NODE` of the tasks that should run. */
  tasks(service: string): Promise<string[]> {
    const filter = ['-f', 'desired-state=running', '--format', '{{.ID}} {{.Node}}'];
    return this.#cluster.lines('m1', 'service', 'ps', ...filter, `${this.#stack}_${service}`);
  }
}

const sh = (script: string): string[] => ['sh', '-c', script.replaceAll('$', '$$$$')];
const logs = (text: string): string[] => sh(`echo "${text}" >> /out/log`);
const UNTIL_TERM = sh(`trap 'echo term >> /out/log; exit 0' TERM; while :; do sleep 1 & wait; done`);

test.serial('hooks: run with their settings, once across a killed daemon, and before the stop signal', (t) =>
  withSharedPair(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const project = new Project(cluster, 'hooks');
    const web = project.service({
      command: UNTIL_TERM,
      environment: { A: 'service', B: 'service' },
      deploy: { placement: { constraints: ['node.hostname==w1'] } },
      post_start: [
        { command: sh('touch /out/log; chmod 666 /out/log; sleep 999 > /dev/null 2>&1 &') },
        { command: logs('$(id -u) $PWD $A $B'), user: '7', working_dir: '/bin', environment: ['B=hook'] },
        {
          command: sh('ip link set lo mtu 1500 && ps | grep -q "[s]leep 999" && echo kept >> /out/log'),
          privileged: true,
        },
        { command: sh('echo waits >> /out/log; until test -e /out/go; do sleep 0.1; done') },
      ],
    });
    const deployed = project.deploy({ web });
    await waitFor('the last hook runs', () => project.lines().includes('waits'));
    await cluster.kill('w1');
    await cluster.start('w1');
    await waitFor('the last hook runs again', () => project.lines().length > 3);
    project.write('go');
    await deployed;
    const tasks = await project.tasks('web');
    await project.deploy({ web: { ...web, pre_stop: [{ command: logs('stops') }] } });
    t.deepEqual(await project.tasks('web'), tasks, 'pre_stop replaces no task');
    await cluster.docker('m1', 'stack', 'rm', 'hooks');
    await waitFor('the task has stopped', () => project.lines().includes('term'));
    t.deepEqual(project.lines(), ['7 /bin service hook', 'kept', 'waits', 'waits', 'stops', 'term']);
  }),
);

test.serial(
  'hooks: a failed post_start fails the deployment, and a pre_stop that hangs does not stop an update',
  (t) =>
    withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const project = new Project(cluster, 'failing');
      const web = project.service({ command: UNTIL_TERM, pre_stop: [{ command: 'sleep 999' }] });
      await project.deploy({ web });
      const post_start = [{ command: sh('echo no luck; exit 3') }];
      const { code, out, err } = await project.tryDeploy({ web: { ...web, pre_stop: [], post_start } });
      t.not(code, 0);
      t.regex(out + err, /post_start hook 1 \(sh\) exited with 3: no luck/);
      await project.deploy({ web: { ...web, pre_stop: [], environment: ['A=1'] } });
      const errors = await cluster.docker('m1', 'service', 'ps', '--no-trunc', 'failing_web');
      t.regex(errors, /WARNING: pre_stop hook 1 \(sleep\) was killed/);
    }),
);

test.serial(
  "namespaces: a service answers on its host's name and port, and follows updates and drains",
  (t) =>
    withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const project = new Project(cluster, 'pair');
      const servicesOf = (version: string) => ({
        vpn: {
          image: 'web:1',
          container_name: 'tunnel',
          init: true,
          ipc: 'shareable',
          command: sh(`echo ${version} > /dev/shm/version; exec httpd -f -p 127.0.0.1:81 -h /dev/shm`),
          ports: ['8080:80'],
        },
        app: { image: 'web:1', network_mode: 'container:tunnel', volumes: ['data:/data'] },
        third: { image: 'web:1', network_mode: 'service:app', init: true, command: 'sleep 999' },
        probe: { image: 'web:1', pid: 'service:vpn', ipc: 'service:vpn', command: UNTIL_TERM },
      });
      const run = (service: string, script: string): Promise<string> =>
        cluster.shoal('m1', ['service', 'exec', `pair_${service}`, '--', 'sh', '-c', script]);
      const seen = async (): Promise<string[]> => [
        await run('third', 'wget -qO- http://127.0.0.1:81/version'),
        await run('third', 'wget -qO- http://vpn/'),
        await run('probe', 'ps | grep -q "[h]ttpd" && cat /dev/shm/version'),
      ];
      const sees = (version: string) => eventually(t, seen, [version, 'version 1', version]);
      const deploy = (version: string) => project.deploy(servicesOf(version), { volumes: { data: {} } });
      await deploy('one');
      await sees('one');
      await deploy('two');
      await sees('two');
      t.is(
        await cluster.shoal('m1', ['run', 'pair_app', '--', 'wget', '-qO-', '127.0.0.1:81/version']),
        'two',
      );
      const nodeOf = async (service: string) =>
        (await project.tasks(service)).map((task) => task.split(' ')[1]).join();
      const [from, to] = (await nodeOf('vpn')) === 'm1' ? ['m1', 'w1'] : ['w1', 'm1'];
      await cluster.docker('m1', 'node', 'update', '--availability', 'drain', from);
      for (const service of ['vpn', 'app', 'third', 'probe'])
        await waitFor(`${service} has moved`, async () => (await nodeOf(service)) === to);
      await sees('two');
      await eventually(t, () => cluster.ask('m1', 8080), 'version 1');
    }),
);

test.serial(
  'namespaces: a published port answers after its sidecar is changed, renamed, broken or added',
  (t) =>
    withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const project = new Project(cluster, 'served');
      const deploy = { labels: { 'shoal.update.deadline': '20s' } };
      // Without an init process, httpd ignores SIGTERM and holds its port for the grace period.
      const server = (text: string, port: number) => ({
        image: 'web:1',
        stop_grace_period: '2s',
        command: sh(`mkdir /w; echo ${text} > /w/index.html; exec httpd -f -p ${port} -h /w`),
        deploy,
      });
      const host = (port: number, target: number) => ({ ...server('host', port), ports: [`8080:${target}`] });
      const sidecar = (text: string, port: number) => ({
        ...server(text, port),
        network_mode: 'service:vpn',
      });
      const answers = (text: string) => eventually(t, () => cluster.ask('m1', 8080), text);
      await project.deploy({ vpn: host(80, 80) });
      await answers('host');
      await project.deploy({ vpn: host(79, 80), app: sidecar('added', 80) });
      await answers('added');
      await project.deploy({ vpn: host(79, 81), app: sidecar('moved', 81) });
      await answers('moved');
      const broken = await project.tryDeploy({ vpn: host(79, 81), app: sidecar('broken', 82) });
      t.is(broken.code, 1);
      t.regex(broken.err, /served_app\.1 .*nothing listens on port 81\/tcp/);
      await answers('moved');
      await project.deploy({ vpn: host(79, 81), other: { ...sidecar('renamed', 81), restart: 'no' } });
      await answers('renamed');
    }),
);
