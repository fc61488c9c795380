import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import type { PostgresImage } from '#test/support/databases/postgres-images.ts';
import type { Rows } from './model.ts';
import type { Deployment, Project } from './plan.ts';

export const PORT = 5000;
export const STANDBY_MS = 20_000;
/** What users had uploaded to the old server, from whose folder the first deployment comes. */
const OLD_UPLOADS = [-3, -2, -1];

const COPIED = { 'shoal.volume.standby': `${STANDBY_MS}ms` };
const POLICIES = {
  standby: { ...COPIED, 'shoal.volume.on-node-loss': 'standby' },
  manual: COPIED,
  restore: { 'shoal.volume.on-node-loss': 'restore', 'shoal.volume.on-node-loss.after': '20s' },
  wait: {},
};
const DUMP = {
  'shoal.backup.command': 'database dump',
  'shoal.backup.restore-command': 'database load',
  'shoal.backup.exclude': '/db',
};
const SECOND = { none: '', unused: '', named: 'log', image: 'log', uploads: 'uploads' };
const SERVICE = { image: 'database:1', init: true, stop_grace_period: '1s' };
const UPDATE = { update_config: { monitor: '1s' } };

/** Whether the labels ask Shoal to go on without a lost node. */
export function continuesByItself({ policy }: Project): boolean {
  return policy === 'standby' || policy === 'restore';
}

export function swarmLabelsOf({ labelsOn, policy, backup }: Project): Record<string, string> {
  return {
    ...(labelsOn === 'swarm' && POLICIES[policy]),
    'shoal.backup.mode': backup === 'stop' ? 'stop' : 'pause',
  };
}

export function firstRowsOf({ hasInitScript, second }: Project): Rows {
  return {
    data: hasInitScript ? [0] : [],
    ...(SECOND[second] !== '' && { second: second === 'uploads' ? OLD_UPLOADS : [] }),
  };
}

export function writeImageContext(folder: string, { second }: Project): string {
  const volume = second === 'image' || second === 'unused' ? 'VOLUME /second\n' : '';
  busyboxContext(folder, `COPY database /bin/\n${volume}`);
  copyFileSync(join(import.meta.dirname, 'database.sh'), join(folder, 'database'));
  return folder;
}

/** The folder from which the operator deploys the stack `shop`. */
export class ProjectFolder {
  readonly path: string;
  version = 1;
  /** The name of the database's volume; for a folder, the beginning of that name. */
  volume = 'shop_data';
  /** Present if the project's database is PostgreSQL. */
  image: PostgresImage | undefined;
  readonly #project: Project;

  constructor(path: string, project: Project) {
    this.path = path;
    this.#project = project;
    for (const number of OLD_UPLOADS) this.#write(`uploads/${number}`, `${number}\n`);
  }

  async change(change: Deployment['change']): Promise<void> {
    if (change === 'version') this.version++;
    if (change === 'checkout') rmSync(this.path, { recursive: true });
    this.#write('compose.yaml', JSON.stringify(this.image ? this.#composeOf(this.image) : this.#compose()));
    if (this.image)
      this.#write('postgres.sh', readFileSync(join(import.meta.dirname, 'postgres.sh'), 'utf8'));
    this.#write('init/rows.sh', 'echo 0\n');
    for (const folder of ['data', 'uploads']) this.#write(`${folder}/.gitkeep`, '');
    if (change !== 'checkout' && change !== 'gitignore') return;
    this.#write('.gitignore', 'data/*\nuploads/*\n!.gitkeep\n');
    await runCommand(['git', '-C', this.path, 'init', '-q']);
    await runCommand(['git', '-C', this.path, 'add', '-A']);
  }

  #compose(): object {
    const { data, second, policy, labelsOn, backup, hasInitScript, hasMigration, mayUseManager } =
      this.#project;
    const labels = { ...(labelsOn !== 'swarm' && POLICIES[policy]), ...(backup === 'dump' && DUMP) };
    const secondLabels = labelsOn === 'all' ? POLICIES[policy] : {};
    const db = {
      ...{ ...SERVICE, command: 'database start', ports: [`${PORT}:${PORT}`] },
      environment: { SECOND: SECOND[second], ...(!hasMigration && { VERSION: this.version }) },
      deploy: { ...UPDATE, placement: { constraints: mayUseManager ? [] : ['node.hostname!=m1'] } },
      volumes: [
        data === 'named' ? 'data:/data' : bindOf('./data', '/data', labels),
        second === 'named' && 'second:/second',
        second === 'uploads' && bindOf('./uploads', '/second', secondLabels),
        hasInitScript && './init:/init:ro',
      ].filter(Boolean),
    };
    const volumes = {
      ...(data === 'named' && { data: { name: this.volume, labels } }),
      ...(second === 'named' && { second: { labels: secondLabels } }),
    };
    return { name: 'shop', services: { db, ...(hasMigration && migrationTo(this.version)) }, volumes };
  }

  /** The standby copy is not renewed within a history, so all depends on the log. */
  #composeOf({ name, volumePath }: PostgresImage): object {
    const labels = {
      ...POLICIES[this.#project.policy],
      'shoal.volume.standby': '1h',
      'shoal.volume.database': 'postgres',
    };
    const db = {
      ...{ image: name, init: true, command: 'sh /postgres.sh start', ports: [`${PORT}:${PORT}`] },
      environment: {
        POSTGRES_PASSWORD: 'secret',
        POSTGRES_INITDB_ARGS: '--wal-segsize=1',
        VERSION: this.version,
      },
      deploy: { ...UPDATE, placement: { constraints: ['node.hostname!=m1'] } },
      volumes: [`data:${volumePath}`, './postgres.sh:/postgres.sh:ro'],
    };
    return { name: 'shop', services: { db }, volumes: { data: { name: this.volume, labels } } };
  }

  #write(name: string, text: string): void {
    const file = join(this.path, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
}

function bindOf(source: string, target: string, labels: object): object {
  return { type: 'bind', source, target, 'x-shoal-labels': labels };
}

function migrationTo(VERSION: number): object {
  const service = { ...SERVICE, environment: { VERSION } };
  const migrate = { condition: 'service_completed_successfully' };
  return {
    migrate: { ...service, command: 'database migrate', depends_on: ['db'] },
    web: { ...service, command: 'database use', restart: 'always', depends_on: { migrate }, deploy: UPDATE },
  };
}
