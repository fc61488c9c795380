import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TaskJson } from '#proto/api/docker.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { busyboxContext } from '../busybox-image.ts';
import type { DockerAnswer } from '../docker-cli.ts';
import { waitFor } from '../wait-for.ts';
import { SwarmLab } from './swarm-lab.ts';

export const JOURNAL_IMAGE = 'journal:1';

/** A task appends the name of its node to /data/journal, so the file tells which tasks have had this data. */
const DOCKERFILE = `ENV PATH=/bin
CMD ["sh", "-c", "trap 'exit 0' TERM; echo $NODE >> /data/journal; touch /started; sleep 9999 & wait"]
`;

/** A cluster of the manager m1 and the workers w1 and w2, for services that keep a journal in a volume. */
export class VolumeLab implements AsyncDisposable {
  readonly swarm: SwarmLab;
  readonly folder = mkdtempSync(join(tmpdir(), 'shoal-volumes-'));

  private constructor(swarm: SwarmLab) {
    this.swarm = swarm;
  }

  static async open(name: string): Promise<VolumeLab> {
    return new VolumeLab(await SwarmLab.open(name, 1, 2));
  }

  /** Builds the image and loads it on the workers, so that no start waits for a transfer. */
  async buildImage(): Promise<void> {
    const context = busyboxContext(join(this.folder, 'image'), DOCKERFILE);
    const archive = join(this.folder, 'image.tar');
    await this.docker('m1', 'build', '-q', '-t', JOURNAL_IMAGE, context);
    await this.docker('m1', 'save', '-o', archive, JOURNAL_IMAGE);
    await Promise.all(['w1', 'w2'].map((node) => this.docker(node, 'load', '-i', archive)));
  }

  /** Runs `docker ARGS…` on a node, and returns what it prints. Throws if it fails. */
  async docker(node: string, ...args: string[]): Promise<string> {
    return outputOf(args, await this.swarm.docker(node, ...args));
  }

  /** Runs `shoal COMMAND` on the manager, and returns what it prints. Throws if it fails. */
  async shoal(command: string): Promise<string> {
    const args = command.split(' ');
    return outputOf(args, await this.swarm.shoal('m1', ...args));
  }

  /** Creates a service on the workers whose volume has the same name, unless `options` have a mount. */
  create(name: string, ...options: string[]): Promise<string> {
    const mount = options.includes('--mount') ? [] : ['--mount', `src=${name},dst=/data`];
    const common = [
      '--env',
      'NODE={{.Node.Hostname}}',
      '--constraint',
      'node.role==worker',
      '--restart-delay',
      '100ms',
    ];
    return this.docker(
      'm1',
      'service',
      'create',
      '-d',
      '--name',
      name,
      ...common,
      ...mount,
      ...options,
      JOURNAL_IMAGE,
    );
  }

  volume(name: string): Promise<VolumeView> {
    return this.swarm.client('m1').call('GET', `/shoal/volumes/${name}`);
  }

  /** Returns the tasks of a service that are to run. */
  tasks(service: string): Promise<TaskJson[]> {
    const filters = JSON.stringify({ service: [service], 'desired-state': ['running', 'ready'] });
    return this.swarm.client('m1').call('GET', '/tasks', { query: { filters } });
  }

  /** Waits until the task of a slot runs, and returns its node and the lines of its journal. */
  running(service: string, slot = 1): Promise<{ node: string; journal: string[]; container: string }> {
    return waitFor(`${service}.${slot} runs`, async () => {
      const task = (await this.tasks(service)).find(
        ({ Slot, Status }) => Slot === slot && Status.State === 'running',
      );
      const [node] = [...(await this.swarm.nodes('m1'))].find(([, { ID }]) => ID === task?.NodeID) ?? [];
      if (task === undefined || node === undefined) return undefined;
      const container = `${service}.${slot}.${task.ID}`;
      const journal = await this.docker(node, 'exec', container, 'cat', '/started', '/data/journal');
      return { node, journal: journal.split('\n'), container };
    });
  }

  /** Waits until no service and no task names a volume. */
  async untilUnused(name: string): Promise<void> {
    await waitFor(`${name} has no users`, async () => (await this.volume(name)).Users.length === 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    rmSync(this.folder, { recursive: true, force: true });
    await this.swarm[Symbol.asyncDispose]();
  }
}

export function otherWorker(node: string): string {
  return node === 'w1' ? 'w2' : 'w1';
}

function outputOf(args: readonly string[], { code, out, err }: DockerAnswer): string {
  if (code === 0) return `${out}${err}`.trim();
  throw new Error(`${args.join(' ')}: exit ${code}: ${out}${err}`);
}
