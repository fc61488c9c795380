import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { invalid } from '#proto/base/errors.ts';
import { readMessages } from './compose-messages.ts';
import { type ComposeOutput, type ComposeProgram, findAnyCompose } from './compose-program.ts';
import { withJobsAsServices, withWrittenJobs } from './jobs.ts';
import { type ComposeModel, entryOf } from './model.ts';
import { parseModel, parseOutput } from './parse-output.ts';
import { servicesOf } from './project.ts';
import type { LoadOpts } from './project-files.ts';
import { defaultFilesOf, directoryOf, textOf, withAbsolutePaths } from './project-files.ts';
import { checkReachedFiles } from './reached-files.ts';
import { keysNamedByRoutes } from './route-labels.ts';
import { writtenServices } from './variables/unset.ts';

const PREVIEW_FILES = ['compose.preview.yaml', 'compose.preview.yml'];

/** Asks Docker Compose about the files of one project. */
export class ComposeFiles {
  /** The folder to which relative paths refer. */
  readonly directory: string;
  readonly #opts: LoadOpts;
  readonly #program: ComposeProgram;
  readonly #input: Uint8Array | undefined;

  static async open(given: LoadOpts): Promise<ComposeFiles> {
    const program = await (given.compose ?? findAnyCompose(given));
    const input = given.files?.includes('-') ? await buffer(process.stdin) : undefined;
    const files = new ComposeFiles(given, program, input);
    const extra = files.previewFile;
    checkReachedFiles(files.#opts, input, extra);
    if (extra === undefined) return files;
    const opts = { ...given, files: [...(await files.#files()), extra], projectDirectory: files.directory };
    return new ComposeFiles(opts, program, input);
  }

  private constructor(opts: LoadOpts, program: ComposeProgram, input: Uint8Array | undefined) {
    this.#opts = withAbsolutePaths(opts);
    this.#program = program;
    this.#input = input;
    this.directory = directoryOf(this.#opts);
  }

  get version(): string {
    return this.#program.version;
  }

  /** The file with the overrides for a preview; undefined for another stack. */
  get previewFile(): string | undefined {
    const paths = PREVIEW_FILES.map((name) => join(this.directory, name));
    return this.#opts.preview && paths.find((path) => existsSync(path));
  }

  config(): Promise<ComposeOutput> {
    return this.#config([], this.#opts.cwd);
  }

  /** Returns the names of the services, jobs and hooks of all profiles; none if Compose cannot read the files. */
  async allServices(): Promise<string[]> {
    // `--services` lists no jobs and hooks, which Compose 2 does not have.
    const written = this.version.startsWith('2.') ? undefined : await this.uninterpolated();
    if (written !== undefined) return Object.keys(writtenServices(written)).sort();
    const { succeeded, stdout } = await this.#config(['--services'], this.#opts.cwd, { profiles: ['*'] });
    return succeeded ? stdout.split('\n').filter(Boolean).sort() : [];
  }

  /** Returns the model of all profiles with its variables in place; undefined if Compose cannot print that. */
  async uninterpolated(): Promise<unknown> {
    const { succeeded, stdout } = await this.#config(['--no-interpolate'], this.#opts.cwd, {
      profiles: ['*'],
    });
    return succeeded ? withWrittenJobs(parseOutput(stdout)) : undefined;
  }

  /** Returns a model that still has `env_file`; undefined if no file can have that key. Throws if Compose cannot print it. */
  async withEnvFiles(): Promise<unknown> {
    const texts = (await this.#files()).map(textOf);
    if (texts.every((text) => text !== '' && !/env_file|include|extends/.test(text))) return undefined;
    const { succeeded, stdout, stderr } = await this.#config(['--no-interpolate'], this.#opts.cwd);
    if (succeeded) return withWrittenJobs(parseOutput(stdout));
    throw invalid(
      `Docker Compose ${this.version} cannot list the files of env_file (${readMessages(stderr).error}): use the long syntax there, or a newer Compose`,
    );
  }

  /**
   * Adds the secrets and configs that only labels of routes name. Compose leaves them out as unused, and Debian 13's lacks
   * `--all-resources`, so it is asked again with a further service that uses them.
   */
  async withRouteFiles(model: ComposeModel): Promise<ComposeModel> {
    const missing = (section: 'secrets' | 'configs'): string[] =>
      [...new Set(keysNamedByRoutes(model, section))].filter(
        (key) => /^[\w.-]+$/.test(key) && entryOf(model[section], key) === undefined,
      );
    const user = { image: 'none', secrets: missing('secrets'), configs: missing('configs') };
    if (user.secrets.length + user.configs.length === 0) return model;
    using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-compose-'));
    const extra = join(folder.path, 'compose.yaml');
    writeFileSync(extra, JSON.stringify({ services: { 'shoal-route-files': user } }));
    const { cwd } = this.#opts;
    const files = [...(await this.#files()), extra];
    // A label may also name an object of the cluster, which the files do not declare.
    const output = await this.#config(['--no-consistency'], cwd, { files, projectDirectory: this.directory });
    const { secrets, configs } = parseModel(printed(output));
    return {
      ...model,
      secrets: { ...declared(secrets), ...model.secrets },
      configs: { ...declared(configs), ...model.configs },
    };
  }

  /** Returns the files that Compose reads, also if it finds them itself. */
  async #files(): Promise<readonly string[]> {
    const { files = [], cwd } = this.#opts;
    if (files.length > 0) return files;
    const listed = (await this.variables(['COMPOSE_FILE'])).get('COMPOSE_FILE');
    if (listed) return listed.split(':').map((file) => resolve(cwd, file));
    return defaultFilesOf(this.directory);
  }

  /** Returns by service the targets of the binds whose source is a relative path in the files. */
  async relativeBinds(model: ComposeModel): Promise<Map<string, Set<string>>> {
    const hasBinds = servicesOf(model).some(([, { volumes }]) =>
      volumes?.some(({ type }) => type === 'bind'),
    );
    if (!hasBinds) return new Map();
    // With this option, Compose looks for each `env_file` in its working directory.
    const output = await this.#config(['--no-path-resolution'], this.directory);
    return new Map(
      servicesOf(withJobsAsServices(parseModel(printed(output)))).map(([name, { volumes = [] }]) => {
        const binds = volumes.filter(({ type, source = '' }) => type === 'bind' && !/^[/~]/.test(source));
        return [name, new Set(binds.map(({ target = '' }) => target))];
      }),
    );
  }

  /**
   * Returns those of the variables that the shell or .env sets. Compose prints no values of secrets, so it is given a file that
   * only interpolates them.
   */
  async variables(names: readonly string[]): Promise<Map<string, string>> {
    const { env, envFiles = [], cwd } = this.#opts;
    const values = new Map(
      names.flatMap((name) => (typeof env[name] === 'string' ? [[name, env[name]]] : [])),
    );
    const others = names.filter((name) => !values.has(name) && /^[a-z_]\w*$/i.test(name));
    if (others.length === 0) return values;
    const input = JSON.stringify({
      'x-values': others.map((name) => `\${${name}+=}\${${name}-}`),
      services: {},
    });
    const args = ['--file=-', '--project-name=variables', `--project-directory=${this.directory}`];
    const output = await this.#program.run([...args, ...options('env-file', envFiles), 'config'], {
      cwd,
      env,
      input,
    });
    const { 'x-values': found } = parseModel(printed(output)) as ComposeModel & { 'x-values': unknown[] };
    for (const [index, name] of others.entries()) {
      const value = found[index];
      if (value instanceof Uint8Array)
        throw invalid(`the environment variable ${name} is not UTF-8 text: save its file as UTF-8`);
      if (typeof value === 'string' && value.startsWith('=')) values.set(name, value.slice(1));
    }
    return values;
  }

  #config(flags: readonly string[], cwd: string, changed: Partial<LoadOpts> = {}): Promise<ComposeOutput> {
    const { files, name, profiles, envFiles, projectDirectory, env } = { ...this.#opts, ...changed };
    const args = [
      ...options('file', files),
      // Unlike the name of a stack, that of a project has no capital letters.
      ...options('project-name', name === undefined ? [] : [name.toLowerCase()]),
      ...options('profile', profiles),
      ...options('env-file', envFiles),
      ...options('project-directory', projectDirectory === undefined ? [] : [projectDirectory]),
    ];
    return this.#program.run([...args, 'config', ...flags], { cwd, env, input: this.#input });
  }
}

/** Compose may print an empty entry for a secret or config that is used but not declared. */
function declared(objects: ComposeModel['secrets'] = {}): NonNullable<ComposeModel['secrets']> {
  return Object.fromEntries(Object.entries(objects).filter(([, { name }]) => name !== undefined));
}

function options(name: string, values: readonly string[] = []): string[] {
  return values.map((value) => `--${name}=${value}`);
}

function printed({ succeeded, stdout, stderr }: ComposeOutput): string {
  if (!succeeded) throw invalid(`Docker Compose cannot read the files: ${readMessages(stderr).error}`);
  return stdout;
}
