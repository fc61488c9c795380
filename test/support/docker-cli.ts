import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { DOCKER_PLUGINS, dockerClient } from '#deploy/cli/docker-programs.ts';
import { crashSignal } from './crashes.ts';

/** Result of a docker command; `code` is null if the command was killed after its time limit. */
export interface DockerAnswer {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

interface RunOpts {
  readonly cwd?: string;
  /** Text for the program's standard input. */
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Time after which the program is killed. */
  readonly timeoutMs?: number;
}

const SHOAL = join(import.meta.dirname, '..', '..', 'deploy', 'bin', 'shoal');
/** The release tests also run with the newest plugins. */
const PLUGINS = process.env['SHOAL_TEST_PLUGINS'] ?? DOCKER_PLUGINS;
/** Guards against hanging. A backup has a low priority, and takes over 5 minutes on a busy machine. */
const COMMAND_MAX_MS = 600_000;

/**
 * The real docker CLI with its own folder for configuration and temporary files: the machine's configuration has no
 * effect, and nothing of a killed client is left.
 */
export class DockerCli implements Disposable {
  readonly #program = dockerClient();
  readonly #folder: string;

  constructor(name: string) {
    this.#folder = mkdtempSync(join(tmpdir(), `shoal-${name}-docker-`));
    symlinkSync(PLUGINS, join(this.#folder, 'cli-plugins'));
  }

  /** Starts `docker ARGS…`, for tests that end it early. */
  start(socket: string, args: readonly string[], env: Readonly<Record<string, string>> = {}): ChildProcess {
    return spawn(this.#program, args, {
      env: { ...this.env(socket), ...env },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
  }

  /** Runs `docker ARGS…` against the engine at this socket, to its end. */
  run(socket: string, args: readonly string[], opts: RunOpts = {}): Promise<DockerAnswer> {
    return this.#runProgram(this.#program, socket, args, opts);
  }

  /** Like run(), but returns the output without blanks at its ends, and throws if the command fails. */
  async output(socket: string, args: readonly string[], opts: RunOpts = {}): Promise<string> {
    const { code, out, err } = await this.run(socket, args, opts);
    if (code === 0) return out.trim();
    throw new Error(`docker ${args.join(' ')}: exit ${code}: ${err || out}`);
  }

  /** Runs `docker buildx ARGS…` by starting the plugin itself, which takes half the processor time. */
  runBuildx(socket: string, args: readonly string[], opts: RunOpts = {}): Promise<DockerAnswer> {
    return this.#runProgram(join(PLUGINS, 'docker-buildx'), socket, args, opts);
  }

  /** Runs `shoal ARGS…` in the same way. */
  async runShoal(
    socket: string,
    args: readonly string[],
    opts: RunOpts = {},
    program = SHOAL,
  ): Promise<DockerAnswer> {
    const answer = await this.#runProgram(program, socket, args, opts);
    // Which lines of progress appear depends on the speed of the machine.
    return { ...answer, err: answer.err.replace(/^.* \[[\d.m]+s\]$\n?/gm, '') };
  }

  /** Runs a step of a CI job, as the runners of forges do. */
  step(script: string, opts: RunOpts): Promise<DockerAnswer> {
    const PATH = [opts.env?.['PATH'] ?? [], dirname(this.#program), dirname(SHOAL), process.env.PATH]
      .flat()
      .join(':');
    return this.#runProgram('bash', '', ['-eo', 'pipefail', '-c', script], {
      ...opts,
      env: { ...opts.env, PATH },
    });
  }

  /** Runs a script that calls `docker` or `shoal`, in a folder and a network namespace. Ends at the first failed command. */
  shell(
    socket: string,
    script: string,
    { folder, namespace }: { readonly folder: string; readonly namespace: string },
  ): Promise<DockerAnswer> {
    const command = [`--net=/run/netns/${namespace}`, `--wd=${folder}`, 'sh', '-euc', script];
    const PATH = `${dirname(this.#program)}:${dirname(SHOAL)}:${process.env.PATH}`;
    return this.#runProgram('nsenter', socket, command, { env: { PATH } });
  }

  #runProgram(
    program: string,
    socket: string,
    args: readonly string[],
    { cwd, input = '', env = {}, timeoutMs = COMMAND_MAX_MS }: RunOpts,
  ): Promise<DockerAnswer> {
    return new Promise((resolve, reject) => {
      // The docker client reports success when SIGTERM ends it.
      const limit = { timeout: timeoutMs, killSignal: 'SIGKILL', signal: crashSignal() } as const;
      const child = spawn(program, args, { cwd, env: { ...this.env(socket), ...env }, ...limit });
      let out = '';
      let err = '';
      child.stdout.setEncoding('utf8').on('data', (text: string) => (out += text));
      child.stderr.setEncoding('utf8').on('data', (text: string) => (err += text));
      child.on('error', reject).on('close', (code) => {
        if (child.killed) err += `The test killed the command after ${timeoutMs / 1_000} s.\n`;
        resolve({ code, out, err });
      });
      // A command may end without reading its input: only its exit code counts.
      child.stdin.on('error', () => undefined).end(input);
    });
  }

  /** Returns the environment in which programs find this client with its plugins. */
  env(socket: string): NodeJS.ProcessEnv {
    return {
      // Scripts run the docker client.
      PATH: `${process.env.PATH}:${dirname(this.#program)}`,
      HOME: this.#folder,
      TMPDIR: this.#folder,
      DOCKER_CONFIG: this.#folder,
      DOCKER_HOST: `unix://${socket}`,
      DOCKER_BUILDKIT: '0',
      DOCKER_CLI_HINTS: 'false',
      // Newer releases of buildx ask before they use files outside the working folder.
      BUILDX_BAKE_ENTITLEMENTS_FS: '0',
    };
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
