import { join, resolve } from 'node:path';
import type { UnsetVariableJson } from '#proto/api/stacks.ts';
import { envEntriesOf } from '#proto/base/env-file.ts';
import { isJsonObject } from '#proto/base/json.ts';
import { type Findings, unsetVariableText } from '#proto/text/deployment-problems.ts';
import { type ComposeModel, entryOf } from '../model.ts';
import { withoutDots } from '../project.ts';
import type { LoadOpts } from '../project-files.ts';
import { textOf } from '../project-files.ts';

/* Decides what becomes of the variables that Compose has replaced by empty text. */

interface Interpolation {
  /** The model before the interpolation; undefined if Compose could not print it. */
  readonly written: unknown;
  /** The model after it; undefined if Compose has failed. */
  readonly model: ComposeModel | undefined;
  /** Those of `variablesWithNestedDefaults` that are set. */
  readonly values: ReadonlyMap<string, string>;
  readonly assignments: readonly Assignment[];
  readonly stack: string;
  /** Every unset variable is refused. */
  readonly isStrict: boolean;
}

/** A text before the interpolation, and its keys in the model. */
interface Place {
  readonly path: readonly string[];
  readonly text: string;
}

/** Matches a variable whose default has other variables, which may have such defaults, too. */
const NESTED_DEFAULT = /\$\{(\w+)(:?)-(?=[^{}]*\$)(?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*\}/g;
/** An empty token or client secret only fails at another party; an empty password or secret of one's own lets anyone in. */
const PASSWORD =
  /^(?!.*(_FILE|CLIENT_SECRET|ACCESS_KEY)$).*(password|passwd|passphrase|secret|(^|_|db)(pass|pwd)($|_))/i;
const PASSWORD_IN_URL = /:\/\/[^\s:/@]*:([^\s/]+)@/g;
const NAMED_LISTS = ['environment', 'labels', 'args', 'sysctls'];
/** Empty text there selects another image, other data or an empty password. */
const NEVER_EMPTY =
  /^(services\.\*\.(image|build\.(context|dockerfile|tags)|volumes(\.source|\.volume\.subpath)?)|volumes\.\*\.(name|external|driver_opts\..*)|secrets\..*)$/;

/** Compose 2 warns of an unset variable in a default even if that default is not needed. */
export function variablesWithNestedDefaults(written: unknown): string[] {
  return [...JSON.stringify(written ?? '').matchAll(NESTED_DEFAULT)].flatMap(([, name]) => name ?? []);
}

/** Refuses or warns of each use of an unset variable. Returns the uses that the manager must compare with the running stack. */
export function checkUnsetVariables(
  names: readonly string[],
  interpolation: Interpolation,
  findings: Findings,
): UnsetVariableJson[] {
  const { written, assignments, isStrict } = interpolation;
  const places = placesOf(written, []);
  return names.flatMap((name) => {
    const holders = assignments.filter(({ text }) => variablesIn(text).includes(name));
    const isInModel = places.some(({ text }) => variablesIn(text).includes(name));
    if (holders.length > 0 ? isStrict || mayBeInPassword(name, holders) : !isInModel) {
      findings.reportFor().refuse('', messageWithoutPlace(name));
      return [];
    }
    return usesOf(name, places, holders, interpolation).flatMap((use) =>
      checkUse(name, use, interpolation, findings),
    );
  });
}

/** Returns the texts of the model. An item such as `NAME=VALUE` gets the path that it would have in a mapping. */
function placesOf(value: unknown, path: readonly string[]): Place[] {
  if (typeof value === 'string') {
    const name = NAMED_LISTS.includes(path.at(-1) ?? '') ? /^([^=$]+)=/.exec(value)?.[1] : undefined;
    return [{ path: name === undefined ? path : [...path, name], text: value }];
  }
  if (Array.isArray(value)) return value.flatMap((item) => placesOf(item, path));
  if (!isJsonObject(value)) return [];
  return Object.entries(value).flatMap(([key, child]) => placesOf(child, [...path, key]));
}

/** Returns the deployed places that use a variable, also by way of a file of variables. */
function usesOf(
  name: string,
  places: readonly Place[],
  holders: readonly Assignment[],
  { values, model }: Interpolation,
): Place[] {
  const names = [name, ...holders.flatMap((each) => (each.service === undefined ? each.name : []))];
  const inModel = places.filter(({ text }) =>
    variablesIn(withoutUnusedDefaults(text, values)).some((used) => names.includes(used)),
  );
  const inEnvFiles = holders.flatMap(({ service, name: holder, text }) =>
    service === undefined ? [] : { path: ['services', service, 'environment', holder], text },
  );
  return [...inModel, ...inEnvFiles].filter(({ path }) => isDeployed(path, model));
}

function checkUse(
  Name: string,
  place: Place,
  { stack, model, isStrict }: Interpolation,
  findings: Findings,
): UnsetVariableJson[] {
  const [section, owner = '', ...keys] = place.path;
  const service = section === 'services' ? owner : undefined;
  const Key = (service === undefined ? place.path : keys).join('.');
  const { refuse, warn } = findings.reportFor(service);
  if (isStrict || model === undefined || mustHaveValue(Name, place)) {
    refuse(Key, unsetVariableText(Name));
    return [];
  }
  warn(Key, `the environment variable ${Name} is not set, so it is empty`);
  return [{ Name, Key, ...(service !== undefined && { Service: `${stack}_${withoutDots(service)}` }) }];
}

function mustHaveValue(name: string, place: Place): boolean {
  const [section, , ...keys] = place.path;
  const isNamed = NAMED_LISTS.includes(keys.at(-2) ?? '');
  return (
    NEVER_EMPTY.test([section, '*', ...keys].join('.')) ||
    isInPassword(name, { name: isNamed ? (keys.at(-1) ?? '') : '', text: place.text })
  );
}

function isInPassword(name: string, holder: Pick<Assignment, 'name' | 'text'>): boolean {
  const inUrls = [...holder.text.matchAll(PASSWORD_IN_URL)].flatMap(([, text = '']) => variablesIn(text));
  return PASSWORD.test(name) || PASSWORD.test(holder.name) || inUrls.includes(name);
}

/** In a file of variables, what looks like a name may be the part of a password that follows a `$`. */
function mayBeInPassword(name: string, holders: readonly Assignment[]): boolean {
  return !isUsualName(name) || holders.some((holder) => isInPassword(name, holder));
}

function isUsualName(name: string): boolean {
  return /^[A-Z][A-Z0-9_]*$/.test(name);
}

function withoutUnusedDefaults(text: string, values: ReadonlyMap<string, string>): string {
  return text.replace(NESTED_DEFAULT, (whole, name: string, colon: string) => {
    const isSet = colon === '' ? values.has(name) : Boolean(values.get(name));
    return isSet ? '' : whole;
  });
}

/** Returns the variables that the text uses without a default. */
function variablesIn(text: string): string[] {
  return [...text.matchAll(/\$(?:\$|(\w+)|\{(\w+)\})/g)].flatMap(([, bare, braced]) => bare ?? braced ?? []);
}

/** Compose also interpolates extensions, services of other profiles, and the objects that only those use. */
function isDeployed(
  [section = '', name = '', key = '']: readonly string[],
  model: ComposeModel | undefined,
): boolean {
  if (section.startsWith('x-') || key.startsWith('x-')) return false;
  if (model === undefined || !isSection(section)) return true;
  return entryOf<unknown>(model[section], name) !== undefined;
}

function isSection(key: string): key is Exclude<keyof ComposeModel, 'name' | `x-${string}`> {
  return ['services', 'networks', 'volumes', 'secrets', 'configs'].includes(key);
}

function messageWithoutPlace(name: string): string {
  const wayOut = 'In .env or an env_file, put a value that contains the character $ in single quotes';
  if (isUsualName(name)) return `${unsetVariableText(name)}. ${wayOut}`;
  return `an environment variable that begins with $${name.charAt(0)} is not set; \`docker compose config --quiet\` shows its name. ${wayOut}`;
}

/** A line of .env or of an `env_file` whose value Compose interpolates. */
export interface Assignment {
  readonly name: string;
  readonly text: string;
  /** The service of the `env_file`; absent for .env. */
  readonly service?: string;
}

/**
 * Returns the assignments in a project's files of variables, because Compose does not say where it has met an unset variable.
 * `written` is the model before the interpolation.
 */
export function readAssignments(opts: LoadOpts, directory: string, written: unknown): Assignment[] {
  const given = (opts.envFiles ?? []).map((file) => resolve(opts.cwd, file));
  return [
    ...(given.length > 0 ? given : [join(directory, '.env')]).flatMap(assignmentsIn),
    ...Object.entries(writtenServices(written)).flatMap(([service, keys]) =>
      envFilesOf(keys)
        .flatMap(({ path }) => assignmentsIn(resolve(directory, path)))
        .map((assignment) => ({ ...assignment, service })),
    ),
  ];
}

export interface EnvFile {
  readonly path: string;
  readonly isRaw: boolean;
}

/** Returns the `env_file` of a service in the model before the interpolation. */
export function envFilesOf(service: unknown): EnvFile[] {
  return envFileItemsOf(service).flatMap((item) => {
    const { path, format } = isJsonObject(item) ? item : { path: item, format: undefined };
    return typeof path === 'string' ? { path, isRaw: format === 'raw' } : [];
  });
}

export function envFileItemsOf(service: unknown): unknown[] {
  return [isJsonObject(service) ? (service['env_file'] ?? []) : []].flat();
}

export function writtenServices(written: unknown): Readonly<Record<string, unknown>> {
  return isJsonObject(written) && isJsonObject(written['services']) ? written['services'] : {};
}

function assignmentsIn(path: string): Assignment[] {
  return envEntriesOf(textOf(path)).flatMap(({ name, value, quotes }) =>
    quotes === 'single' ? [] : { name, text: value },
  );
}
