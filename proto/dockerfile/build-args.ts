import type { ArgDeclaration, Dockerfile } from './instructions.ts';
import { type Environment, expandWord } from './shell-words.ts';
import type { BuildStyle } from './style.ts';

/** Arguments that RUN instructions get without an ARG instruction, in upper or lower case. They are not part of any image. */
const PROXIES: readonly string[] = ['HTTP_PROXY', 'HTTPS_PROXY', 'FTP_PROXY', 'NO_PROXY', 'ALL_PROXY'];

/** Arguments that direct the builder itself. */
const FOR_BUILDER = /^(BUILDKIT_|SOURCE_DATE_EPOCH$)/;

/** Arguments that never become variables in BuildKit. */
const WITHOUT_VARIABLE = /^BUILDKIT_SBOM_SCAN_(CONTEXT|STAGE)$/;

interface BuildArgsOpts {
  readonly style: BuildStyle;
  /** The values of `--build-arg`. */
  readonly given: Environment;
  /** Global arguments that need no declaration, such as `TARGETARCH`. */
  readonly predefined: Environment;
}

interface EvaluatedArg {
  readonly name: string;
  readonly value: string | undefined;
  /** The default value, which the history of the image shows. */
  readonly shown: string | undefined;
}

/** The build arguments: declared by ARG instructions, with values from `--build-arg`. */
export class BuildArgs {
  readonly style: BuildStyle;
  /** The proxy variables of RUN instructions. */
  readonly proxies: Environment;
  readonly #given: Environment;
  readonly #escape: string;
  readonly #globals: Map<string, string>;
  readonly #referenced = new Set<string>();

  /** Evaluates the ARG instructions before the first FROM. Throws an Error if a default value is invalid. */
  constructor(
    dockerfile: Pick<Dockerfile, 'metaArgs' | 'escape'>,
    { style, given, predefined }: BuildArgsOpts,
  ) {
    this.style = style;
    this.proxies = proxiesIn(given, style);
    this.#given = given;
    this.#escape = dockerfile.escape;
    this.#globals = new Map([...predefined].map(([name, value]) => [name, given.get(name) ?? value]));
    if (style === 'classic') for (const [name, value] of this.proxies) this.#globals.set(name, value);
    for (const { args } of dockerfile.metaArgs)
      for (const { name, value } of this.evaluate(args, this.#globals))
        if (value !== undefined) this.#globals.set(name, value);
  }

  /** Returns the variables that FROM instructions can use. A stage sees one only after declaring it with ARG. */
  meta(): Environment {
    return this.#globals;
  }

  /**
   * Returns the arguments of one ARG instruction with their values: that of `--build-arg`, else the default, else that of
   * the global argument. In BuildKit a default can use the arguments before it in the same instruction.
   */
  evaluate(args: readonly ArgDeclaration[], env: Environment): EvaluatedArg[] {
    const visible = new Map(env);
    const expand = (text: string): string => expandWord(text, visible, { escape: this.#escape });
    return args.map((written) => {
      const name = this.style === 'classic' ? expand(written.name) : written.name;
      const given = this.#given.get(name);
      // BuildKit does not evaluate a default that is not used, so `${NAME:?}` in it is no error.
      const shown = defaultOf(written, expand, this.style === 'buildkit' && given !== undefined);
      const value = given ?? shown ?? this.#globals.get(name);
      this.#referenced.add(name);
      if (this.style === 'buildkit' && value !== undefined) visible.set(name, value);
      return { name, value, shown };
    });
  }

  /** Returns the names of `--build-arg` options that no ARG instruction used. */
  unused(): string[] {
    return [...this.#given.keys()]
      .filter((name) => !this.#referenced.has(name) && !this.proxies.has(name) && !FOR_BUILDER.test(name))
      .sort();
  }
}

function defaultOf(
  { value }: ArgDeclaration,
  expand: (text: string) => string,
  isUnused: boolean,
): string | undefined {
  try {
    return value === undefined ? undefined : expand(value);
  } catch (error) {
    if (isUnused) return value;
    throw error;
  }
}

/** BuildKit sets both spellings of a variable if one is given, and leaves out empty ones. */
function proxiesIn(given: Environment, style: BuildStyle): Environment {
  const proxies = new Map<string, string>();
  for (const upper of PROXIES) {
    const anyCase = [...given].find(([name]) => name.toUpperCase() === upper)?.[1];
    for (const name of [upper, upper.toLowerCase()]) {
      const value = style === 'classic' ? given.get(name) : given.get(name) || anyCase || undefined;
      if (value !== undefined) proxies.set(name, value);
    }
  }
  return proxies;
}

/**
 * The build arguments that one stage can use. In BuildKit, the later one of an ARG and an ENV of the same name counts,
 * and a stage inherits the arguments of the stage that it starts from. In the classic builder ENV always counts, and
 * nothing is inherited.
 */
export class StageArgs {
  /** The names of all declarations of this stage in their order, with repetitions. */
  readonly declarations: string[] = [];
  readonly #build: BuildArgs;
  readonly #values = new Map<string, string>();

  constructor(build: BuildArgs) {
    this.#build = build;
  }

  /** Takes the arguments of the base stage. `env` has the ENV variables of its image, which hide them again. */
  inherit(base: StageArgs, env: Environment): void {
    if (this.#build.style === 'classic') return;
    for (const [name, value] of base.#values) if (!env.has(name)) this.#values.set(name, value);
  }

  /**
   * Applies an ARG instruction and returns its words for the history. `env` has the ENV variables. Throws an Error if a
   * default value is invalid.
   */
  declare(args: readonly ArgDeclaration[], env: Environment): string[] {
    const isClassic = this.#build.style === 'classic';
    const evaluated = this.#build.evaluate(args, this.environment(env));
    for (const { name, value } of evaluated) {
      this.declarations.push(name);
      if (value !== undefined && (isClassic || !WITHOUT_VARIABLE.test(name))) this.#values.set(name, value);
      else if (isClassic) this.#values.delete(name);
    }
    return evaluated.map(({ name, shown }) => (shown === undefined ? name : `${name}=${shown}`));
  }

  /** Applies an ENV instruction that sets these variables. */
  hide(names: readonly string[]): void {
    for (const name of names) this.#values.delete(name);
  }

  /** Returns the declared arguments that the ENV variables in `env` do not hide. */
  visible(env: Environment): Environment {
    return new Map([...this.#values].filter(([name]) => this.#build.style === 'buildkit' || !env.has(name)));
  }

  /** Returns the variables that instructions can use. Only the classic builder counts undeclared proxies among them. */
  environment(env: Environment): Environment {
    const proxies = this.#build.style === 'classic' ? this.#build.proxies : [];
    return new Map([...proxies, ...env, ...this.visible(env)]);
  }
}
