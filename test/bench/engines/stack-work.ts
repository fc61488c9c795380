import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { DockerCli } from '../../support/docker-cli.ts';
import { untilQuiet } from '../quiet.ts';
import { benchSize } from '../size.ts';
import { IMAGE, STOPPABLE_COMMAND } from './image.ts';
import { Polling } from './polling.ts';

const STACK = 'bench';
const SERVICES = 10;
const REPLICAS = 3;
const FOLDERS = 500;
const FILE_BYTES = 4_096;
/** Clients ask the registry of an image by default. This one refuses at once, inside the engine's network namespace. */
const NAMED_IMAGE = `127.0.0.1:5000/${IMAGE}`;
const COMMAND_MS_MAX = 900_000;
const POLL_MS = 50;
/** Pause between two deployments: both engines finish work in the background. */
const SETTLE_MS = 5_000;

/** A stack's file and the clients that deploy it to one engine. All times are in milliseconds. */
export class StackWork implements AsyncDisposable {
  readonly #cli = new DockerCli('bench');
  readonly #folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-bench-stack-'));
  readonly #services: number;
  readonly #socket: string;
  readonly #signal: AbortSignal;
  readonly #polling: Polling;

  constructor(socket: string, signal: AbortSignal, services = Math.ceil(SERVICES * benchSize())) {
    this.#services = services;
    this.#socket = socket;
    this.#signal = signal;
    this.#polling = new Polling(socket, { pollMs: POLL_MS, signal });
  }

  /** Writes the file of a version. All services differ from those of another version. With `files`, the first mounts a folder of so many. */
  async prepare(version: number, files = 0): Promise<void> {
    for (let at = 0; at < files; at++) {
      const folder = join(this.#folder.path, 'files', String(at % FOLDERS));
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, String(at)), String(at).padEnd(FILE_BYTES));
    }
    await this.#docker('tag', IMAGE, NAMED_IMAGE);
    const names = Array.from({ length: this.#services }, (_, at) => `service${at + 1}`);
    const services = names.map((name, at): [string, object] => [
      name,
      {
        image: NAMED_IMAGE,
        command: [...STOPPABLE_COMMAND],
        environment: { VERSION: String(version) },
        // The default of Shoal and Swarm for such services. It is named, so that every release does the same work.
        deploy: { replicas: REPLICAS, update_config: { order: 'stop-first' } },
        ...(files > 0 && at === 0 && { volumes: ['./files:/files'] }),
      },
    ]);
    writeFileSync(
      join(this.#folder.path, 'compose.yaml'),
      stringify({ services: Object.fromEntries(services) }),
    );
    await untilQuiet(SETTLE_MS, this.#signal);
  }

  /** `checkout` is that of another release. */
  shoalDeploy(checkout?: string): Promise<number> {
    const program = checkout && resolve(checkout, 'deploy/bin/shoal');
    return this.#polling.timed(async () => {
      const { code, out, err } = await this.#cli.runShoal(
        this.#socket,
        ['deploy', STACK],
        this.#opts,
        program,
      );
      if (code !== 0) throw new Error(`shoal deploy: exit ${code}: ${out}${err}`);
    });
  }

  stackDeploy(): Promise<number> {
    return this.#polling.timed(() =>
      this.#docker('stack', 'deploy', '--detach=false', '-c', 'compose.yaml', STACK),
    );
  }

  composeConfig(): Promise<number> {
    return this.#polling.timed(() => this.#docker('compose', 'config'));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _cli = this.#cli;
    using _folder = this.#folder;
    await this.#docker('stack', 'rm', STACK);
    const label = `com.docker.stack.namespace=${STACK}`;
    await this.#polling.untilNoContainer(label);
    const query = { filters: JSON.stringify({ label: [label] }) };
    await this.#polling.until(
      'the removal of the network',
      async () => (await this.#polling.call<object[]>('GET', '/networks', { query })).length === 0,
    );
  }

  get #opts(): { readonly cwd: string; readonly timeoutMs: number } {
    return { cwd: this.#folder.path, timeoutMs: COMMAND_MS_MAX };
  }

  async #docker(...args: readonly string[]): Promise<void> {
    await this.#cli.output(this.#socket, args, this.#opts);
  }
}
