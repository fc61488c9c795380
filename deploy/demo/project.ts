import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { DOCKER_PLUGINS, dockerClient } from '../cli/docker-programs.ts';
import type { LocalNode } from '../local/daemon.ts';

const SHOAL = join(import.meta.dirname, '../bin/shoal');
const BUSYBOX = '/bin/busybox';

export interface ShoalCall {
  readonly args: readonly string[];
  /** Variables of compose.yaml. */
  readonly env?: Readonly<Record<string, string>>;
  readonly onLine: (line: string) => void;
}

/** A temporary copy of the Compose project in `app`, with a configuration of the docker client that has Compose and buildx. */
export class Project implements Disposable {
  readonly #root = mkdtempSync(join(tmpdir(), 'shoal-demo-'));
  readonly #ended = new AbortController();
  readonly folder = join(this.#root, 'app');
  /** For the root of the cluster's authority. */
  readonly rootFile = join(this.#root, 'root.pem');

  constructor() {
    cpSync(join(import.meta.dirname, 'app'), this.folder, { recursive: true });
    copyFileSync(BUSYBOX, join(this.folder, 'busybox'));
    mkdirSync(this.#config);
    symlinkSync(DOCKER_PLUGINS, join(this.#config, 'cli-plugins'));
  }

  /** Runs `shoal` in the project's folder against a node, and returns its exit status. */
  async shoal({ socket }: LocalNode, { args, env, onLine }: ShoalCall): Promise<number | null> {
    const own = { PATH: process.env.PATH, DOCKER_CONFIG: this.#config };
    const child = spawn(SHOAL, ['-H', `unix://${socket}`, ...args], {
      cwd: this.folder,
      env: { ...own, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
      signal: this.#ended.signal,
    });
    for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', onLine);
    const [code] = (await once(child, 'close')) as [number | null];
    return code;
  }

  /** Returns the shell command after which `docker` and `shoal` use this node. */
  exportsFor({ socket }: LocalNode): string {
    const path = `${dirname(SHOAL)}:$PATH:${dirname(dockerClient())}`;
    return `export DOCKER_HOST=unix://${socket} DOCKER_CONFIG=${this.#config} PATH="${path}"`;
  }

  [Symbol.dispose](): void {
    this.#ended.abort();
    rmSync(this.#root, { recursive: true, force: true });
  }

  get #config(): string {
    return join(this.#root, 'docker');
  }
}
