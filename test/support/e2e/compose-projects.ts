import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import type { E2eCluster } from './e2e-cluster.ts';

const FOLDER = join(import.meta.dirname, '../../data/compose');

/** A folder of test/data/compose, whose README.md describes the fields of `expected.yaml`. */
export interface ComposeProject {
  readonly name: string;
  readonly folder: string;
  readonly answers: Readonly<Record<string, string>>;
  readonly otherPorts: readonly number[];
  readonly exceptions: readonly string[];
  readonly jobs: readonly string[];
  readonly running: Readonly<Record<string, readonly string[]>>;
}

export function composeProjects(): ComposeProject[] {
  const names = readdirSync(FOLDER).filter((name) => existsSync(join(FOLDER, name, 'expected.yaml')));
  return names.map((name) => {
    const folder = join(FOLDER, name);
    const expected = parse(readFileSync(join(folder, 'expected.yaml'), 'utf8')) as Partial<ComposeProject>;
    return { name, folder, answers: {}, otherPorts: [], exceptions: [], jobs: [], running: {}, ...expected };
  });
}

/** Returns the variables with which the user of a project names the folders, devices and socket of their machine. */
export function machineVariables(
  { folder }: ComposeProject,
  { dataRoot, socket }: { readonly dataRoot: string; readonly socket: string },
): Record<string, string> {
  const ARCHITECTURE = process.arch === 'x64' ? 'amd64' : process.arch;
  return {
    PWD: folder,
    DATA_ROOT: dataRoot,
    DOCKER_SOCKET: socket,
    RENDER_DEVICE: '/dev/null',
    ARCHITECTURE,
  };
}

/** Builds a stand-in for each image of the projects. A tag that was built on a manager is never looked up in a registry. */
export async function buildProjectImages(cluster: E2eCluster, manager: string): Promise<void> {
  const context = join(cluster.folder, 'stand-in');
  cpSync(join(FOLDER, 'stand-in'), context, { recursive: true });
  copyFileSync('/bin/busybox', join(context, 'busybox'));
  const images = parse(readFileSync(join(context, 'images.yaml'), 'utf8')) as Record<string, number[]>;
  for (const [image, ports] of Object.entries(images)) {
    const args = [`--build-arg=IMAGE=${image}`, `--build-arg=PORTS=${ports.join(' ')}`];
    await cluster.docker(manager, 'build', '-q', '-t', image, ...args, context);
  }
}
