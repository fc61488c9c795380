import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { waitFor } from '../wait-for.ts';
import type { ServerLan } from './server-lan.ts';

const PORT = 5000;

export interface LanImage {
  /** As in `docker pull`, without a registry. */
  readonly name: string;
  /** Script that busybox runs as the image's entrypoint, with the arguments of the container. */
  readonly script: string;
  /** The TCP port that the image exposes. */
  readonly port?: number;
  /** Files of this machine, by their path in the image. */
  readonly files?: Readonly<Record<string, string>>;
}

/** Debian's docker-registry in the network of the servers, as a mirror of the public one. */
export class LanRegistry {
  readonly url: string;
  readonly #lan: ServerLan;
  readonly #process: ChildProcess;

  private constructor(lan: ServerLan) {
    this.#lan = lan;
    this.url = `http://${lan.address}:${PORT}`;
    const config = join(lan.folder, 'registry.yml');
    const storage = { filesystem: { rootdirectory: join(lan.folder, 'registry') } };
    const http = { addr: `${lan.address}:${PORT}` };
    writeFileSync(config, JSON.stringify({ version: '0.1', storage, http }));
    // If the test dies, so does the registry.
    const serve = ['setpriv', '--pdeathsig', 'KILL', 'docker-registry', 'serve', config];
    const [program, ...args] = [...lan.enter, ...serve];
    this.#process = spawn(program, args, { stdio: 'ignore' });
  }

  static async open(lan: ServerLan): Promise<LanRegistry> {
    await using stack = new AsyncDisposableStack();
    const registry = stack.use(new LanRegistry(lan));
    await waitFor('the registry answers', () =>
      runCommand([...lan.enter, 'curl', '-fsS', `${registry.url}/v2/`]),
    );
    stack.move();
    return registry;
  }

  /** Makes an image of busybox and a script, and stores it here. */
  async add({ name, script, port, files = {} }: LanImage): Promise<void> {
    const image = await this.#emptyImage(name);
    for (const [path, file] of Object.entries({ '/bin/busybox': '/bin/busybox', ...files }))
      await runCommand(['umoci', 'insert', '--image', image, file, path]);
    const entrypoint = ['/bin/busybox', 'sh', '-c', script, 'sh'].map(
      (word) => `--config.entrypoint=${word}`,
    );
    const exposed = port === undefined ? [] : [`--config.exposedports=${port}/tcp`];
    await this.#store(name, image, ['--config.stopsignal=SIGKILL', ...exposed, ...entrypoint]);
  }

  /** Makes an image of a tar archive, and stores it here. `config` has settings such as `env=A=1`. */
  async addArchive(name: string, archive: string, config: readonly string[]): Promise<void> {
    const image = await this.#emptyImage(name);
    await runCommand(['umoci', 'raw', 'add-layer', '--image', image, archive]);
    await this.#store(
      name,
      image,
      config.map((setting) => `--config.${setting}`),
    );
  }

  async #emptyImage(name: string): Promise<string> {
    const folder = join(this.#lan.folder, 'images');
    mkdirSync(folder, { recursive: true });
    const layout = join(folder, name.replace(/\W/g, '-'));
    const image = `${layout}:made`;
    await runCommand(['umoci', 'init', '--layout', layout]);
    await runCommand(['umoci', 'new', '--image', image]);
    return image;
  }

  async #store(name: string, image: string, settings: readonly string[]): Promise<void> {
    await runCommand(['umoci', 'config', '--image', image, ...settings]);
    const target = `docker://${this.#lan.address}:${PORT}/library/${name}`;
    await runCommand([
      ...this.#lan.enter,
      ...[
        'skopeo',
        '--insecure-policy',
        'copy',
        '--quiet',
        '--dest-tls-verify=false',
        `oci:${image}`,
        target,
      ],
    ]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    this.#process.kill('SIGKILL');
    await once(this.#process, 'exit');
  }
}
