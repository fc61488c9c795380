import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { dockerClient, fetchedPlugin } from './docker-programs.ts';

/* Finds out whether Docker's client and its plugins are there, and says how this system gets them. */

type DockerPart = 'docker' | 'compose' | 'buildx';
type Command = readonly [string, ...string[]];

export interface System {
  readonly platform: NodeJS.Platform;
  /** The text of /etc/os-release. */
  readonly release: string;
  /** Whether docker is from Docker's own repository, whose plugins conflict with those of the distribution. */
  readonly hasDockerCe: boolean;
  readonly isWsl: boolean;
}

const ANSWER_MS_MAX = 60_000;
const TITLES = { docker: "Docker's client", compose: 'Docker Compose 2 or later', buildx: 'buildx' } as const;
const USUAL = { docker: 'docker-cli', compose: 'docker-compose', buildx: 'docker-buildx' };
const OF_DOCKER = {
  docker: 'docker-ce-cli',
  compose: 'docker-compose-plugin',
  buildx: 'docker-buildx-plugin',
};
const DISTRIBUTIONS: Readonly<Record<string, Record<DockerPart | 'install', string>>> = {
  ubuntu: { ...USUAL, install: 'apt install', docker: 'docker.io', compose: 'docker-compose-v2' },
  debian: { ...USUAL, install: 'apt install' },
  fedora: { ...USUAL, install: 'dnf install' },
  alpine: { ...USUAL, install: 'apk add', compose: 'docker-cli-compose', buildx: 'docker-cli-buildx' },
  arch: { ...USUAL, install: 'pacman -S', docker: 'docker' },
  suse: { ...USUAL, install: 'zypper install', docker: 'docker' },
};
/** These have no packages of Compose 2 and buildx. */
const WITHOUT_PLUGINS = /^(VERSION_CODENAME="?(bullseye|bookworm)|ID(_LIKE)?=.*\b(rhel|amzn|ol)\b)/m;

/** Returns a sentence without its full stop. */
export function howToInstall(part: DockerPart, system = thisSystem()): string {
  if (system.platform === 'win32') return 'Install Docker Desktop';
  if (system.platform === 'darwin') return `Install Docker Desktop, or run \`${withHomebrew(part)}\``;
  const desktop = system.isWsl ? ", or turn on Docker Desktop's WSL integration for this distribution" : '';
  return `${onLinux(part, system)}${desktop}`;
}

function withHomebrew(part: DockerPart): string {
  if (part === 'docker') return 'brew install docker';
  return `brew install docker-${part} && mkdir -p ~/.docker/cli-plugins && ln -sf "$(brew --prefix)/bin/docker-${part}" ~/.docker/cli-plugins/`;
}

function onLinux(part: DockerPart, { release, hasDockerCe }: System): string {
  const ids = ['ID', 'ID_LIKE'].flatMap(
    (key) => new RegExp(`^${key}=(.*)`, 'm').exec(release)?.[1]?.match(/\w+/g) ?? [],
  );
  const known = ids.map((id) => DISTRIBUTIONS[id]).find(Boolean);
  if (known === undefined || (!hasDockerCe && WITHOUT_PLUGINS.test(release)))
    return `Install the package ${OF_DOCKER[part]} from Docker's repository (https://docs.docker.com/engine/install/)`;
  const name = (hasDockerCe ? OF_DOCKER : known)[part];
  return `Install the package ${name} ("sudo ${known.install} ${name}")`;
}

function thisSystem(): System {
  return {
    platform: process.platform,
    release: existsSync('/etc/os-release') ? readFileSync('/etc/os-release', 'utf8') : '',
    hasDockerCe: existsSync('/usr/share/doc/docker-ce-cli'),
    isWsl: process.env['WSL_DISTRO_NAME'] !== undefined,
  };
}

/** Returns the first command for a plugin that works here. Compose 1 does not count. */
export async function findPlugin(name: 'compose' | 'buildx'): Promise<Command | undefined> {
  const fetched = fetchedPlugin(name);
  const commands: Command[] = [
    ['docker', name],
    [`docker-${name}`],
    ...(fetched ? [[fetched] as const] : []),
  ];
  for (const command of commands) {
    const version = await outputOf([...command, 'version']);
    if (version !== undefined && !/compose version 1\./.test(version)) return command;
  }
  return undefined;
}

function outputOf([program, ...args]: Command): Promise<string | undefined> {
  return promisify(execFile)(program, args, { signal: AbortSignal.timeout(ANSWER_MS_MAX) }).then(
    ({ stdout }) => stdout,
    () => undefined,
  );
}

/** Names what a later `shoal deploy` would miss. */
export async function warnOfMissingPlugins(): Promise<void> {
  const found = {
    docker: outputOf([dockerClient(), '--version']),
    compose: findPlugin('compose'),
    buildx: findPlugin('buildx'),
  };
  for (const part of ['docker', 'compose', 'buildx'] as const)
    if ((await found[part]) === undefined)
      console.error(
        `Warning: "shoal deploy" needs ${TITLES[part]}, which is missing here. ${howToInstall(part)}`,
      );
}
