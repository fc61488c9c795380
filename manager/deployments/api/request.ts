import type { BodyOf } from '#proto/api/routes.ts';
import {
  booleanField,
  decodeBody,
  type Field,
  givenCountField,
  givenIntegerField,
  listField,
  objectField,
  oneOf,
  textField,
  textListField,
  withDefault,
} from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { DeploymentRequest, PreviewJson, PullPolicyJson, StackBaseline } from '#proto/api/stacks.ts';
import { formatDurationOrDays, NS_PER_MS } from '#proto/base/duration.ts';
import { invalid } from '#proto/base/errors.ts';
import { isJsonObject } from '#proto/base/json.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { parseAuthObject } from '#proto/http/registry-auth.ts';
import { Findings, type Place } from '#proto/text/deployment-problems.ts';
import { parseAcceptances } from '#proto/types/acceptance.ts';
import { OBSERVE_DEFAULT_MS } from '#proto/types/deployment.ts';
import type { Preview } from '#proto/types/previews.ts';
import type { LabelMap, RegistryAuth, ServiceSpec } from '#proto/types/specs.ts';
import { checkStackName, STACK_LABEL, shortName } from '#proto/types/stacks.ts';
import { networkRequest } from '../../api/convert/network.ts';
import { secretOrConfigSpec } from '../../api/convert/secret-or-config.ts';
import { withAuth } from '../../control/registry-auth.ts';
import type { StackRequest, UnsetVariable } from '../control/request.ts';

/** For services, networks, secrets and configs each. */
const OBJECTS_MAX = 500;
const UNSET_VARIABLES_MAX = 2_000;
const OBSERVE_HOURS_MAX = 24;
const MESSAGE_CHARS_MAX = 1_000;
const ID_CHARS_MAX = 128;

const anyJson: Field<unknown> = { decode: (json) => json ?? undefined, encode: (value) => value };
const objects = listField(anyJson);

/** The body with its objects still as JSON, so that a fault in one of them hides no others. */
type Body = {
  readonly [Key in keyof DeploymentRequest]?: Key extends 'Services' | 'Networks' | 'Secrets' | 'Configs'
    ? readonly unknown[]
    : Key extends 'RegistryAuth'
      ? unknown
      : Key extends 'UnsetVariables'
        ? readonly Partial<UnsetVariable>[]
        : Key extends 'Preview'
          ? Partial<PreviewJson>
          : DeploymentRequest[Key];
};

const unsetVariable = objectField<Partial<UnsetVariable>>({
  name: ['Name', textField],
  service: ['Service', textField],
  key: ['Key', textField],
});

const pullPolicy = objectField<PullPolicyJson>({
  Service: ['Service', withDefault(textField, '')],
  Policy: ['Policy', withDefault(oneOf('pull policy', ['always', 'missing', 'never', 'refresh']), 'always')],
  Seconds: ['Seconds', givenCountField],
  OrBuild: ['OrBuild', booleanField],
});

const baseline = objectField<StackBaseline>({
  Version: ['Version', withDefault(givenCountField, 0)],
  StartedAt: ['StartedAt', withDefault(givenCountField, 0)],
  Exists: ['Exists', withDefault(booleanField, false)],
});

const bodyField = objectField<Body, BodyOf<'POST /shoal/stacks/{name}/plan'>>({
  Services: ['Services', objects],
  Networks: ['Networks', objects],
  Secrets: ['Secrets', objects],
  Configs: ['Configs', objects],
  ExternalVolumes: ['ExternalVolumes', textListField],
  Inactive: ['Inactive', textListField],
  MayEnd: ['MayEnd', textListField],
  StartsFirst: ['StartsFirst', textListField],
  StartsFirstIfRoom: ['StartsFirstIfRoom', textListField],
  Background: ['Background', textListField],
  PullPolicies: ['PullPolicies', listField(pullPolicy)],
  UnsetVariables: ['UnsetVariables', listField(unsetVariable)],
  SharedSecrets: ['SharedSecrets', textListField],
  OwnSecrets: ['OwnSecrets', textListField],
  Directory: ['Directory', textField],
  RegistryAuth: ['RegistryAuth', anyJson],
  Unbuilt: ['Unbuilt', textListField],
  RequestID: ['RequestID', textField],
  Baseline: ['Baseline', baseline],
  PlannedOn: ['PlannedOn', textField],
  Accept: ['Accept', textListField],
  KeepOthers: ['KeepOthers', booleanField],
  Replace: ['Replace', booleanField],
  IgnoreRequests: ['IgnoreRequests', booleanField],
  Backup: ['Backup', booleanField],
  NoBackup: ['NoBackup', booleanField],
  Observe: ['Observe', givenIntegerField],
  Message: ['Message', textField],
  GitCommit: ['GitCommit', textField],
  ImagesFrom: ['ImagesFrom', textField],
  Expires: ['Expires', givenCountField],
  Preview: [
    'Preview',
    objectField<Partial<PreviewJson>>({ Name: ['Name', textField], Of: ['Of', textField] }),
  ],
});

interface Annotated {
  readonly name: string;
  readonly labels?: LabelMap;
}

/**
 * Decodes a `DeploymentRequest`. A fault in a service or another object becomes a problem of the result; one in the rest of
 * the body throws INVALID_ARGUMENT.
 */
export function decodeStackRequest(stack: string, json: unknown): StackRequest {
  checkStackName(stack);
  const body = decodeBody(bodyField, json);
  const decoder = new ObjectDecoder(stack);
  const services = decoder.decode('services', body.Services, (item) =>
    serviceOf(stack, item, body.RegistryAuth),
  );
  const networks = decoder.decode('networks', body.Networks, networkRequest);
  const secrets = decoder.decode('secrets', body.Secrets, (item) => decodeBody(secretOrConfigSpec, item));
  const configs = decoder.decode('configs', body.Configs, (item) => decodeBody(secretOrConfigSpec, item));
  if (body.Services === undefined)
    decoder.findings.add(
      { key: 'services' },
      `the stack has no services: to remove it, run "shoal stack rm ${stack}"`,
    );
  const requestId = bounded('RequestID', body.RequestID, ID_CHARS_MAX);
  return {
    ...{ stack, services, networks, secrets, configs },
    externalVolumes: body.ExternalVolumes ?? [],
    inactive: body.Inactive ?? [],
    mayEnd: body.MayEnd ?? [],
    startsFirst: body.StartsFirst ?? [],
    startsFirstIfRoom: body.StartsFirstIfRoom ?? [],
    background: body.Background ?? [],
    pullPolicies: body.PullPolicies ?? [],
    unsetVariables: unsetVariablesOf(body),
    directory: body.Directory,
    unbuilt: body.Unbuilt ?? [],
    undecoded: decoder.undecoded,
    ...(requestId !== undefined && { requestId }),
    baseline: body.Baseline,
    plannedOn: body.PlannedOn,
    lifetimeMs: lifetimeOf(body),
    preview: previewOf(body),
    accepted: parseAcceptances(body.Accept ?? []),
    sharedSecrets: body.SharedSecrets ?? [],
    ownSecrets: body.OwnSecrets ?? [],
    settings: settingsOf(body),
    ...backupOf(body),
    problems: decoder.findings.problems,
    warnings: [],
  };
}

function unsetVariablesOf({ UnsetVariables = [] }: Body): UnsetVariable[] {
  if (UnsetVariables.length > UNSET_VARIABLES_MAX)
    throw invalid(
      `unset environment variables are used in ${UnsetVariables.length} places, expected at most ${UNSET_VARIABLES_MAX}: set them`,
    );
  return UnsetVariables.map((variable) => ({ name: '', key: '', ...variable }));
}

function lifetimeOf({ Expires }: Body): number | undefined {
  const ms = Expires && Math.ceil(Expires / NS_PER_MS);
  if (ms === undefined || ms <= LIMITS.stackLifetimeDaysMax * 86_400_000) return ms;
  throw invalid(
    `invalid expiry ${formatDurationOrDays(ms)}: expected at most ${LIMITS.stackLifetimeDaysMax}d`,
  );
}

function previewOf({ Preview }: Body): Preview | undefined {
  if (Preview === undefined) return undefined;
  const { Of: of = '' } = Preview;
  checkStackName(of);
  const name = bounded('the name of the preview', Preview.Name, MESSAGE_CHARS_MAX);
  if (!name) throw invalid('the name of the preview is empty: expected a branch name, or any other');
  return { name, of };
}

function serviceOf(stack: string, json: unknown, credentials: unknown): ServiceSpec {
  const spec = decodeBody(serviceSpec, json);
  if (!spec.name.startsWith(`${stack}_`)) throw invalid(`expected a name that begins with ${stack}_`);
  return withAuth(spec, authOf(isJsonObject(credentials) ? credentials[spec.name] : undefined));
}

function authOf(json: unknown): RegistryAuth | undefined {
  const auth = isJsonObject(json) ? parseAuthObject(json) : {};
  return Object.keys(auth).length === 0 ? undefined : auth;
}

function backupOf({ Backup = false, NoBackup = false }: Body): Pick<StackRequest, 'backsUp'> {
  if (Backup && NoBackup) throw invalid('expected Backup or NoBackup, found both');
  return Backup || NoBackup ? { backsUp: Backup } : {};
}

function settingsOf({
  KeepOthers = false,
  Replace = false,
  Observe,
  IgnoreRequests,
  Message,
  GitCommit,
  ImagesFrom,
}: Body): StackRequest['settings'] {
  const observeMs = Observe === undefined ? OBSERVE_DEFAULT_MS : Math.ceil(Observe / NS_PER_MS);
  if ((Observe ?? 0) < 0 || observeMs > OBSERVE_HOURS_MAX * 3_600_000)
    throw invalid(
      `invalid time of observation ${observeMs / 1000} s: expected 0 to ${OBSERVE_HOURS_MAX} hours`,
    );
  const message = bounded('the message', Message, MESSAGE_CHARS_MAX);
  const gitCommit = bounded('the Git commit', GitCommit, ID_CHARS_MAX);
  const imagesFrom = bounded('ImagesFrom', ImagesFrom, MESSAGE_CHARS_MAX);
  return {
    keepsOthers: KeepOthers,
    replaces: Replace,
    observeMs,
    ...(IgnoreRequests && { ignoresRequests: true }),
    ...(message !== undefined && { message }),
    ...(gitCommit !== undefined && { gitCommit }),
    ...(imagesFrom !== undefined && { imagesFrom }),
  };
}

function bounded(what: string, text: string | undefined, charsMax: number): string | undefined {
  if (text !== undefined && text.length > charsMax)
    throw invalid(`${what} has ${text.length} characters, expected at most ${charsMax}`);
  return text?.toWellFormed();
}

/** Decodes lists of objects, and gives each object the stack's label. */
class ObjectDecoder {
  readonly findings: Findings;
  /** The names of the objects that were left out. */
  readonly undecoded: string[] = [];
  readonly #stack: string;

  constructor(stack: string) {
    this.#stack = stack;
    this.findings = new Findings(stack);
  }

  decode<Spec extends Annotated>(
    section: string,
    items: readonly unknown[] | undefined,
    decode: (json: unknown) => Spec,
  ): Spec[] {
    if (items !== undefined && items.length > OBJECTS_MAX)
      throw invalid(
        `stack ${this.#stack} has ${items.length} ${section}, expected at most ${OBJECTS_MAX}: split it`,
      );
    const specs = new Map<string, Spec>();
    for (const item of items ?? []) {
      const name = isJsonObject(item) && typeof item['Name'] === 'string' ? item['Name'] : '';
      const place: Place =
        section === 'services' ? { service: name } : { key: `${section}.${shortName(this.#stack, name)}` };
      const spec = this.findings.attempt(place, () => this.#labelled(decode(item)));
      if (spec === undefined) this.undecoded.push(name);
      else if (specs.has(spec.name))
        this.findings.add(place, `the name ${spec.name} is used twice: choose another one`);
      else specs.set(spec.name, spec);
    }
    return [...specs.values()];
  }

  #labelled<Spec extends Annotated>(spec: Spec): Spec {
    return { ...spec, labels: { ...spec.labels, [STACK_LABEL]: this.#stack } };
  }
}
