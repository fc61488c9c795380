import { join, relative, resolve } from 'node:path';
import type { FieldChange, StackPlanView, StackProblem } from '#proto/api/stacks.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Findings, Report } from '#proto/text/deployment-problems.ts';
import { noticeFields, noticesOf } from '#proto/text/plans/notices.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { ComposeFiles } from '../compose-files.ts';
import type { RunOpts } from '../compose-program.ts';
import { SWARM_TEMPLATE } from '../container.ts';
import type { ComposeModel, ComposeService, Named } from '../model.ts';
import { servicesOf } from '../project.ts';
import { directoryOf, type LoadOpts, textOf, withAbsolutePaths } from '../project-files.ts';
import { interpolated } from '../variables/interpolate.ts';
import { type EnvFile, envFilesOf, writtenServices } from '../variables/unset.ts';
import { CIPHER_TEXT, checkedFormatOf, decrypt, type SopsFormat, sopsFormatOf } from './sops.ts';
import { parseVariables } from './variables.ts';

/* Replaces the cipher text in a project. A decrypted variable reaches its task as a secret, so that no spec has its value. */

/** A shorter value, such as `true`, also occurs by chance. */
const TELLING_CHARS_MIN = 6;
/** With the name of a preview and a hash, the name of the secret still has at most 64 characters. */
const NAME_CHARS_MAX = 20;
const AS_IT_IS = '. To send it as it is, write "x-shoal-decrypt: false" beside "file"';
const HIDDEN = '(hidden)';

/** A variable of a service, and the file or service that it belongs to. */
interface SecretVariable {
  readonly value: string;
  readonly origin: string;
}

/** What was decrypted for one project. */
export class Decrypted {
  /** The content of secrets and configs, by the absolute path of their file. */
  readonly files = new Map<string, Uint8Array>();
  /** The values of the secrets that stand for variables, by their keys in the model. */
  readonly variables = new Map<string, string>();
  /** The values that Compose may have put anywhere. */
  readonly #interpolated = new Set<string>();
  readonly #texts = new Map<string, Promise<Buffer>>();
  readonly #opts: RunOpts;

  constructor(opts: RunOpts) {
    this.#opts = opts;
  }

  /** Returns the options with the variables of an encrypted .env or --env-file in the environment, in place of that file. */
  async withVariables(given: LoadOpts): Promise<LoadOpts> {
    const opts = withAbsolutePaths(given);
    const paths = opts.envFiles?.length ? opts.envFiles : [join(directoryOf(opts), '.env')];
    const plain = paths.filter((path) => checkedFormatOf(path, this.#opts) === undefined);
    if (plain.length === paths.length) return given;
    const all: NodeJS.ProcessEnv = {};
    const decrypted: NodeJS.ProcessEnv = {};
    for (const path of paths) {
      const text = plain.includes(path) ? textOf(path) : await this.#variablesText(path);
      for (const [name, value] of parseVariables(text, { ...all, ...opts.env }, { path })) {
        all[name] = value;
        if (plain.includes(path)) delete decrypted[name];
        else decrypted[name] = value;
        if (value !== '' && !textOf(path).includes(`${name}=${value}`) && !plain.includes(path))
          this.#interpolated.add(value);
      }
    }
    return {
      ...opts,
      envFiles: plain.length > 0 ? plain : ['/dev/null'],
      env: { ...decrypted, ...opts.env },
    };
  }

  /** Decrypts the files of secrets and configs, and returns the model with secrets in place of decrypted variables. */
  async apply(model: ComposeModel, files: ComposeFiles, findings: Findings): Promise<ComposeModel> {
    for (const { file, 'x-shoal-decrypt': isWanted } of [
      ...Object.values(model.secrets ?? {}),
      ...Object.values(model.configs ?? {}),
    ]) {
      const format =
        file === undefined || isWanted === false ? undefined : checkedFormatOf(file, this.#opts, AS_IT_IS);
      if (file !== undefined && format !== undefined) this.files.set(file, await this.#decrypt(file, format));
    }
    const hasCipherText = servicesOf(model).some(([, { environment = {} }]) =>
      Object.values(environment).some(isCipherText),
    );
    const written = hasCipherText ? await files.uninterpolated() : undefined;
    const services: Record<string, ComposeService> = {};
    for (const [name, service] of servicesOf(model)) {
      const found = await this.#secretVariables(
        name,
        service,
        await envFilePathsOf(written, name, files),
        files,
      );
      services[name] = this.#withSecrets(service, found, findings.reportFor(name));
    }
    const secrets = [...this.variables.keys()].map((key) => [key, { environment: key }]);
    return { ...model, services, secrets: { ...model.secrets, ...Object.fromEntries(secrets) } };
  }

  /** Returns a text without the values that Compose has interpolated. */
  readonly hide = (text: string): string =>
    [...this.#interpolated]
      .filter(({ length }) => length >= TELLING_CHARS_MIN)
      .flatMap((value) => [value, JSON.stringify(value).slice(1, -1)])
      .sort((a, b) => b.length - a.length)
      .reduce((rest, value) => rest.replaceAll(value, HIDDEN), text);

  /** A field that gets a decrypted value has probably had one before, so both are hidden. */
  hideInPlan(plan: StackPlanView): StackPlanView {
    if (this.#interpolated.size === 0) return plan;
    const change = (each: FieldChange): FieldChange =>
      [...each.Added, ...each.Removed].every((text) => this.hide(text) === text)
        ? each
        : { ...each, Added: each.Added.map(() => HIDDEN), Removed: each.Removed.map(() => HIDDEN) };
    return {
      ...plan,
      Fields: Object.fromEntries(
        Object.entries(plan.Fields).map(([name, changes]) => [name, changes.map(change)]),
      ),
      Problems: plan.Problems.map(this.hideInProblem),
      Dangers: plan.Dangers.map(this.hideInProblem),
      ...noticeFields(noticesOf(plan).map(this.hideInProblem)),
    };
  }

  readonly hideInProblem = <Problem extends StackProblem>(problem: Problem): Problem => ({
    ...problem,
    Message: this.hide(problem.Message),
  });

  /** Compose has chosen among the files and `environment`, so each cipher text in the model leads to the file that counts. */
  async #secretVariables(
    name: string,
    { environment = {} }: ComposeService,
    envFiles: EnvFile[],
    files: ComposeFiles,
  ): Promise<Map<string, SecretVariable>> {
    const found = new Map<string, SecretVariable>();
    const texts = envFiles.map((file) => ({ ...file, text: textOf(file.path) }));
    const parsed = new Map<string, Map<string, string>>();
    for (const [variable, value] of Object.entries(environment)) {
      if (value === null || isOfSops(variable, environment)) continue;
      const file = isCipherText(value)
        ? texts.find(({ text, path }) => text.includes(value) && sopsFormatOf(text, path))
        : undefined;
      if (file && !parsed.has(file.path))
        parsed.set(file.path, await this.#variablesOf(texts.slice(0, texts.indexOf(file) + 1), files));
      const plain = file && parsed.get(file.path)?.get(variable);
      if (file && plain !== undefined)
        found.set(variable, { value: plain, origin: relative(files.directory, file.path) });
      else if (this.#isInterpolated(value)) found.set(variable, { value, origin: name });
    }
    return found;
  }

  /** A template of Swarm is expanded only in a plain variable. */
  #isInterpolated(value: string): boolean {
    return (this.#interpolated.has(value) || this.hide(value) !== value) && !SWARM_TEMPLATE.test(value);
  }

  #withSecrets(
    service: ComposeService,
    found: ReadonlyMap<string, SecretVariable>,
    report: Report,
  ): ComposeService {
    const { environment = {}, secrets = [] } = service;
    const plain = Object.entries(environment).filter(
      ([name]) => !found.has(name) && !isOfSops(name, environment),
    );
    for (const [name] of plain.filter(([, value]) => isCipherText(value)))
      report.refuse(
        `environment.${name}`,
        'has a value that SOPS has encrypted, outside its file: name the whole file in `env_file`',
      );
    for (const key of ['command', 'entrypoint', 'healthcheck'] as const) {
      const text = JSON.stringify(service[key] ?? '');
      if (this.hide(text) !== text)
        report.warn(
          key,
          "has a decrypted value, which the service's spec then shows: pass it in `environment`",
        );
    }
    if (plain.length === Object.keys(environment).length) return service;
    const references = [...found].map(([name, { value, origin }]) => {
      const source = `${name.slice(0, NAME_CHARS_MAX)}-${deriveId(`${origin}:${name}`).slice(-6)}`;
      this.variables.set(source, value);
      return { source, 'x-shoal-environment': name };
    });
    return { ...service, environment: Object.fromEntries(plain), secrets: [...secrets, ...references] };
  }

  /** Returns the variables of the last file, whose values may name those of the earlier ones. */
  async #variablesOf(envFiles: readonly EnvFile[], files: ComposeFiles): Promise<Map<string, string>> {
    const { path, isRaw } = envFiles.at(-1) as EnvFile;
    const text = sopsFormatOf(textOf(path), path) ? await this.#variablesText(path) : textOf(path);
    const used = namesIn(text);
    const earlier: [string, string][] = [];
    for (let end = 1; used.length > 0 && end < envFiles.length; end++)
      earlier.push(...(await this.#variablesOf(envFiles.slice(0, end), files)));
    return parseVariables(text, Object.fromEntries(await files.variables(used)), { path, isRaw, earlier });
  }

  async #variablesText(path: string): Promise<string> {
    const format = sopsFormatOf(textOf(path), path);
    if (format === 'dotenv' || format === 'binary') return (await this.#decrypt(path, format)).toString();
    throw invalid(
      `${relative(this.#opts.cwd, path)} is encrypted as ${format}, expected lines NAME=VALUE: ${AS_DOTENV}`,
    );
  }

  #decrypt(path: string, format: SopsFormat): Promise<Buffer> {
    if (!this.#texts.has(path)) this.#texts.set(path, decrypt(path, format, this.#opts));
    return this.#texts.get(path) as Promise<Buffer>;
  }
}

const AS_DOTENV = 'encrypt it with "sops encrypt --input-type dotenv --output-type dotenv"';

/** Returns why Compose has failed, if an `env_file` is encrypted in a format that it cannot read. */
export async function unreadableEnvFile(files: ComposeFiles): Promise<string | undefined> {
  const written = await files.uninterpolated();
  for (const service of Object.keys(writtenServices(written)))
    for (const { path } of await envFilePathsOf(written, service, files)) {
      const format = sopsFormatOf(textOf(path), path) ?? 'dotenv';
      if (format !== 'dotenv')
        return `${path} is encrypted as ${format}, expected lines NAME=VALUE: ${AS_DOTENV}`;
    }
  return undefined;
}

function namesIn(text: string): string[] {
  return [...text.matchAll(/\$\{?(\w+)/g)].map(([, name = '']) => name);
}

function isCipherText(value: string | null): boolean {
  return value?.includes(CIPHER_TEXT) === true;
}

/** Whether a variable is part of what sops keeps about its file. */
function isOfSops(name: string, environment: Named<string | null>): boolean {
  return name.startsWith('sops_') && 'sops_mac' in environment;
}

/** Returns the `env_file` of a service in a model as it is written, with absolute paths. */
export async function envFilePathsOf(
  written: unknown,
  service: string,
  files: ComposeFiles,
): Promise<EnvFile[]> {
  const listed = envFilesOf(writtenServices(written)[service]);
  const values = await files.variables(listed.flatMap(({ path }) => namesIn(path)));
  return listed.map(({ path, isRaw }) => ({
    path: resolve(
      files.directory,
      // Compose has put the project's folder before a variable, whose value may be an absolute path.
      interpolated(path.replace(`${files.directory}/$`, '$$'), (name) => values.get(name)),
    ),
    isRaw,
  }));
}
