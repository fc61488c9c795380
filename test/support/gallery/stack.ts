import assert from 'node:assert';
import { cpSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeJson, TaskJson } from '#proto/api/docker.ts';
import { inNode } from '../../chaos/links.ts';
import { leanArchive } from '../debian/root-folder.ts';
import type { DockerAnswer } from '../docker-cli.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { type ImageName, RECIPES } from './recipes.ts';

const DATA = join(import.meta.dirname, '../../data/gallery');
export const DB_PASSWORD = 'for-tests-only';
/** On a busy machine, the starts of servers add up to ava's usual limit. */
export const TEST_MS_MAX = 30 * 60_000;

/** A tag of each image, and the variable VERSION in its containers. */
export type Version = 1 | 2;

export interface Project {
  /** The name of the stack, and of its folder in test/data/gallery/projects. */
  readonly name: string;
  /** The main service's image comes first. */
  readonly images: readonly [ImageName, ...ImageName[]];
  /** The services that keep running. The first is the main one: it has data, a health check and a first start. */
  readonly services: readonly [string, ...string[]];
  /** Git cannot hold these. */
  readonly emptyFolders?: readonly string[];
  /** Definitions of volumes for the override file. */
  readonly volumes?: object;
}

export interface Container {
  readonly id: string;
  readonly node: string;
  readonly pid: number;
  /** The state of its task. */
  readonly state: string;
}

/** Ends the container's process without Shoal's knowledge, as the kernel does when memory runs out. */
export function kill({ id, pid }: Container): void {
  assert(pid > 1, `container ${id} has no process`);
  process.kill(pid, 'SIGKILL');
}

/** A project of the gallery on a cluster. */
export class Stack {
  readonly project: Project;
  readonly cluster: E2eCluster;

  constructor(project: Project, cluster: E2eCluster) {
    this.project = project;
    this.cluster = cluster;
  }

  async buildImages(): Promise<void> {
    const context = join(DATA, 'images');
    for (const image of this.project.images) {
      await this.cluster.docker(
        'm1',
        'import',
        await leanArchive(image, RECIPES[image]),
        `${image}-packages`,
      );
      for (const version of [1, 2]) {
        const options = [`--tag=${image}:${version}`, `--build-arg=VERSION=${version}`];
        await this.cluster.docker(
          'm1',
          'build',
          '-q',
          ...options,
          '-f',
          join(context, image, 'Dockerfile'),
          context,
        );
      }
    }
  }

  /** Deploys from a new checkout, as CI does. `services` are those of an override file. */
  deploy(version: Version, services: object = {}, ...options: string[]): Promise<DockerAnswer> {
    const { name, emptyFolders = [], volumes } = this.project;
    const folder = join(mkdtempSync(join(this.cluster.folder, 'checkout-')), name);
    cpSync(join(DATA, 'projects', name), folder, { recursive: true });
    for (const empty of emptyFolders) mkdirSync(join(folder, empty));
    writeFileSync(join(folder, '.env'), `TAG=${version}\nDB_PASSWORD=${DB_PASSWORD}\n`);
    writeFileSync(join(folder, 'compose.override.yaml'), JSON.stringify({ services, volumes }));
    return this.cluster.tryShoal('m1', ['deploy', '--yes', ...options], {}, folder);
  }

  /** Backs everything up, to a folder that all nodes of a local cluster see. */
  async enableBackups(): Promise<void> {
    const password = join(this.cluster.folder, 'password');
    writeFileSync(password, 'password of the repository');
    await this.cluster.shoal('m1', ['backup', 'enable', this.repository, '--password-file', password]);
  }

  get repository(): string {
    return join(this.cluster.folder, 'repository');
  }

  restore(...options: string[]): Promise<DockerAnswer> {
    return this.cluster.tryShoal('m1', ['backup', 'restore', this.project.name, '--yes', ...options]);
  }

  /** Returns the containers of the service's tasks that start or run. */
  async containers(service: string): Promise<Container[]> {
    const filters = { service: [`${this.project.name}_${service}`] };
    const tasks = await this.cluster.get<TaskJson[]>('m1', '/tasks', filters);
    const nodes = await this.cluster.get<NodeJson[]>('m1', '/nodes');
    return tasks.flatMap(({ NodeID, Status: { State: state, ContainerStatus: status } }) => {
      const node = nodes.find(({ ID }) => ID === NodeID)?.Description?.Hostname;
      const isLive = ['starting', 'running'].includes(state) && node && status;
      return isLive ? [{ id: status.ContainerID, node, pid: status.PID, state }] : [];
    });
  }

  async container(service: string): Promise<Container> {
    const [container] = await this.containers(service);
    if (container === undefined) throw new Error(`${this.project.name}_${service} has no container`);
    return container;
  }

  /** Returns the service's tasks and the end of its log, for the report of a failure. */
  async describe(service: string): Promise<string> {
    const name = `${this.project.name}_${service}`;
    const answers = [
      await this.cluster.try('m1', 'service', 'ps', '--no-trunc', name),
      await this.cluster.try('m1', 'service', 'logs', '--timestamps', '--tail=20', name),
    ];
    return answers.map(({ out, err }) => out + err).join('\n');
  }

  async exec(service: string, ...command: string[]): Promise<string> {
    const { node, id } = await this.container(service);
    return this.cluster.docker(node, 'exec', id, ...command);
  }

  /** Runs curl on m1, and returns the body. Throws if the status is that of an error. */
  request(port: number, path: string, ...options: string[]): Promise<string> {
    const curl = ['curl', '-sS', '--fail', '--noproxy', '*', '--max-time', '60'];
    return inNode(this.cluster.node('m1'), [...curl, ...options, `http://127.0.0.1:${port}${path}`]);
  }
}
