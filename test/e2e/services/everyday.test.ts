/* Runs the table of docs/guides/everyday.md from top to bottom. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { TaskJson } from '#proto/api/docker.ts';
import type { E2eCluster } from '../../support/e2e/e2e-cluster.ts';
import { clusterSite, untilServed } from '../../support/e2e/https/routes.ts';
import { visit } from '../../support/e2e/https/site.ts';
import { withSharedNode } from '../../support/e2e/shared-cluster.ts';
import { buildWebImage } from '../../support/e2e/web-image.ts';
import { waitFor } from '../../support/wait-for.ts';

const PAGE = readFileSync(new URL('../../../docs/guides/everyday.md', import.meta.url), 'utf8');
const TABLE = PAGE.slice(PAGE.indexOf('| ---'), PAGE.indexOf('## Scale a service'));
const ROWS = TABLE.trim()
  .split('\n')
  .slice(1)
  .map((line) => line.split('|').slice(1));
/** Other tests on the cluster have left deployments of `shop`. */
const STACK = 'everyday';
const HOSTS = ['web.everyday.test', 'db.everyday.test'] as const;
/** Records its starts and ends in an anonymous volume. */
const DB = `echo start >> /data/log; trap 'echo end >> /data/log; exit 0' TERM; httpd -f -p 80 -h /www & wait`;

class Project {
  readonly cluster: E2eCluster;

  constructor(cluster: E2eCluster) {
    this.cluster = cluster;
  }

  write(edition: number): void {
    const server = (host: string): object => ({
      image: 'web:1',
      environment: { EDITION: `${edition}` },
      deploy: {
        labels: { 'shoal.http.host': host, 'shoal.http.port': '80' },
        update_config: { monitor: '200ms' },
        restart_policy: { delay: '100ms' },
      },
    });
    const services = {
      db: { ...server(HOSTS[1]), command: ['sh', '-c', DB], volumes: ['/data'] },
      migrate: { image: 'web:1', command: ['sh', '-c', 'exit 0'], depends_on: ['db'] },
      web: {
        ...server(HOSTS[0]),
        ports: ['8063:80'],
        depends_on: { migrate: { condition: 'service_completed_successfully' } },
      },
      tool: { build: '.', profiles: ['tools'] },
    };
    writeFileSync(this.path('Dockerfile'), 'FROM web:1\nENV TOOL=1');
    writeFileSync(this.path('compose.yaml'), JSON.stringify({ name: STACK, services }));
  }

  path(name: string): string {
    return join(this.cluster.folder, name);
  }

  async run(line: string): Promise<string> {
    const id = line.includes('CONTAINER') ? await this.container() : '';
    const values: Record<string, string> = { shop: STACK, CONTAINER: id, 'web.tar': this.path('web.tar') };
    const [program, ...args] = line.split(' ').map((word) => values[word] ?? word);
    const env = { COMPOSE_FILE: this.path('compose.yaml'), COMPOSE_PROFILES: 'tools' };
    if (program === 'docker') return await this.cluster.dockerWith(env, 'm1', ...args);
    const { code, out, err } = await this.cluster.tryShoal('m1', args, {}, this.cluster.folder);
    if (code !== 0) throw new Error(`${line}: exit ${code}: ${err}${out}`);
    return out;
  }

  async tasks(name: string, state = 'running'): Promise<TaskJson[]> {
    const tasks = await this.cluster.get<TaskJson[]>('m1', '/tasks', { service: [`${STACK}_${name}`] });
    return tasks.filter(({ Status }) => Status.State === state);
  }

  /** After a restart that starts first, the old task may still be stopping. */
  async container(): Promise<string> {
    const task = (await this.tasks('web')).find(({ DesiredState }) => DesiredState === 'running');
    return task?.Status.ContainerStatus?.ContainerID ?? '';
  }

  /** Returns when the last task of a service reached a state. */
  async reachedMs(name: string, state: string): Promise<number> {
    return Math.max(...(await this.tasks(name, state)).map(({ Status }) => Date.parse(Status.Timestamp)));
  }
}

type Check = (run: () => Promise<string>, project: Project, t: ExecutionContext) => Promise<unknown>;

function prints(pattern: RegExp): Check {
  return async (run, _, t) => t.regex(await run(), pattern);
}

function leadsTo(line: string, pattern: RegExp): Check {
  return async (run, project, t) => {
    await run();
    t.regex(await project.run(line), pattern);
  };
}

function writes(file: string, text: string): Check {
  return async (run, project, t) => {
    await run();
    t.true(readFileSync(project.path(file)).includes(text));
  };
}

/** Both services have one replica: `web` starts first, and `db` stops first. */
const restartsUnderLoad: Check = async (run, project, t) => {
  const { cluster } = project;
  const sites = await Promise.all(HOSTS.map((host) => clusterSite(cluster, host)));
  for (const site of sites) await untilServed(cluster, site);
  const before = await project.container();
  const failures: unknown[] = [];
  let [isOver, requests] = [false, 0];
  const clients = sites.map(async (site) => {
    for (; !isOver; requests++)
      await visit(cluster.node('w1').address, site).catch((error) => failures.push(error));
  });
  try {
    await Promise.all([run(), project.run('shoal restart db migrate')]);
  } finally {
    isOver = true;
    await Promise.all(clients);
  }
  t.log(`${requests} requests during the restarts`);
  t.deepEqual(failures, []);
  t.not(await project.container(), before);
};

const STATE = 'docker inspect -f {{.State.Status}} CONTAINER';
const CHECKS: Readonly<Record<string, Check>> = {
  'shoal deploy': async (run, project, t) => {
    await run();
    t.is(await project.cluster.ask('m1', 8063), 'version 1');
    project.write(2);
  },
  'shoal deploy --only web': leadsTo('docker exec CONTAINER env', /EDITION=2/),
  'shoal stack plan': prints(/db.*EDITION/s),
  'docker compose build': leadsTo('docker rmi everyday-tool', /Untagged/),
  'docker compose config': prints(/^name: everyday/),
  'shoal stack ls': prints(/everyday/),
  'shoal stack ps': prints(/web\.1 .*running/i),
  'shoal service ls': prints(/everyday_web .*web:1 .*8063->80/),
  'shoal volume ls': prints(/everyday_db/),
  'shoal logs web': prints(/serving version 1/),
  'docker events --since 10m --until 0s': prints(/service update .*everyday_web/),
  'shoal top --once': prints(/everyday_web/),
  'docker top CONTAINER': prints(/httpd/),
  'shoal exec web env': prints(/EDITION=2/),
  'shoal cp web:/etc/hosts hosts': writes('hosts', 'localhost'),
  'shoal run web env': prints(/EDITION=2/),
  'docker export -o web.tar CONTAINER': writes('web.tar', 'www/index.html'),
  'docker commit CONTAINER snapshot': leadsTo('docker rmi snapshot', /Untagged/),
  'docker pause CONTAINER': leadsTo(STATE, /paused/),
  'docker unpause CONTAINER': leadsTo(STATE, /running/),
  'docker kill CONTAINER': async (run, project) => {
    const killed = await run();
    await waitFor('another task runs', async () => !['', killed].includes(await project.container()));
  },
  'shoal restart web': restartsUnderLoad,
  'shoal rollback': leadsTo('docker exec CONTAINER env', /EDITION=1/),
  'shoal scale web=2': leadsTo('docker service ls', /everyday_web .* 2\/2/),
  'shoal stop': async (run, project, t) => {
    await run();
    t.is(await project.run('docker ps -q'), '');
    t.true((await project.reachedMs('web', 'shutdown')) < (await project.reachedMs('db', 'shutdown')));
    await project.run('shoal stack stop shop');
    t.regex(await project.run('shoal service ls'), /everyday_web .* 0\/0 \(stopped\)/);
  },
  'shoal start': async (run, project, t) => {
    await run();
    t.is((await project.tasks('web')).length, 2);
    t.true((await project.reachedMs('db', 'running')) < (await project.reachedMs('web', 'running')));
    t.is(await project.run('shoal exec db cat /data/log'), 'start\nend\nstart\nend\nstart\n');
    t.is((await project.tasks('migrate', 'complete')).length, 1);
  },
  'shoal service rm web': leadsTo(
    'docker stack services shop --format {{.Name}}',
    /^everyday_db\neveryday_migrate$/,
  ),
  'shoal stack rm shop': leadsTo('docker stack ls --format {{.Name}}', /^$/),
  'shoal --version': prints(/\d+\.\d+\.\d+/),
};

test.serial('everyday commands: each command of Compose has a row, and each row has its effect', (t) =>
  withSharedNode(t, async (cluster) => {
    const project = new Project(cluster);
    await buildWebImage(cluster, 'm1', '1');
    project.write(1);
    const verbs: string[] =
      (await project.run('docker compose --help')).match(/(?<=^ {2})[a-z]+(?= {2})/gm) ?? [];
    t.true(verbs.includes('up'));
    t.deepEqual(
      verbs.filter((verb) => !ROWS.some(([names]) => names?.includes(`\`${verb}\``))),
      [],
    );
    const lines = ROWS.flatMap(([, cell = '']) => /`(.+)`/.exec(cell)?.[1] ?? []);
    t.deepEqual(lines, Object.keys(CHECKS));
    for (const line of lines) await CHECKS[line]?.(() => project.run(line), project, t);
  }),
);
