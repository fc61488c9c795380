import { Document, isScalar, visit } from 'yaml';
import { checkServiceSpec } from '#manager/control/service-checks.ts';
import type { NetworkJson, ServiceJson } from '#proto/api/docker.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { messageOf } from '#proto/base/errors.ts';
import { shellLine } from '#proto/base/text.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName, stackOf } from '#proto/types/stacks.ts';
import type { Compose, Report } from '../../cli/compose/json.ts';
import { filled, withoutVariables } from '../../cli/compose/json.ts';
import type { SwarmFile } from '../../cli/traefik/files.ts';
import { type ComposedFile, fileNameOf } from '../../cli/traefik/files.ts';
import { type TranslatedService, translateTraefik } from '../../cli/traefik/translate.ts';
import { composeConfig, composeSecret } from './compose-files.ts';
import { composeNetwork } from './compose-networks.ts';
import { composeService } from './compose-service.ts';
import { composeVolumes } from './compose-volumes.ts';
import { type Keys, keysOf, type StackKeys } from './stack-names.ts';
import type { SwarmObjects } from './swarm-objects.ts';

export interface StackFileOpts {
  /** Whether images keep the digest that the swarm added to their tag. */
  readonly digests: boolean;
  /** Whether Traefik keeps its job, so that its labels do not become routes. */
  readonly keepTraefik?: boolean;
}

export interface ImportedStack {
  readonly name: string;
  /** Path of the stack file in the chosen folder. */
  readonly path: string;
  readonly services: readonly string[];
  /** The stack file and the data of its configs and of its routes' secrets. */
  readonly files: readonly { readonly path: string; readonly data: string | Uint8Array }[];
  /** Commands to run before the stack is deployed. */
  readonly before: readonly string[];
  /** The objects and settings that cannot be imported, each with the reason. */
  readonly lost: readonly string[];
}

/** Converts a swarm to one stack file for each stack, and one for the services without a stack. Pure. */
export function stackFilesOf(swarm: SwarmObjects, opts: StackFileOpts): ImportedStack[] {
  const stacks = Map.groupBy(swarm.services, ({ Spec }) => stackOf(Spec.Labels));
  const others = unusedName('services', stacks);
  const decoded = new Map(swarm.services.map((service) => [service.Spec.Name, decodedSpec(service)]));
  const specs = [...decoded.values()]
    .filter((spec) => typeof spec !== 'string')
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const newNameOf = ({ name, labels }: ServiceSpec): string =>
    stackOf(labels) ? name : `${others}_${shortName(others, name)}`;
  const translated = opts.keepTraefik
    ? specs.map((spec) => ({ spec, routeLabels: {}, notes: [], secrets: [] }))
    : translateTraefik(specs, { ...swarm, newNameOf });
  return [...stacks]
    .map(([stack, services]) => {
      const refusals = services
        .map(({ Spec }) => decoded.get(Spec.Name))
        .filter((one) => typeof one === 'string');
      const own = translated.filter(({ spec }) => stackOf(spec.labels) === stack);
      return stackFileOf(own, refusals.sort(), { stack: stack ?? others, swarm, opts });
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function unusedName(name: string, taken: ReadonlyMap<string | undefined, unknown>): string {
  return taken.has(name) ? unusedName(`other-${name}`, taken) : name;
}

function stackFileOf(
  translated: readonly TranslatedService[],
  refusals: readonly string[],
  { stack, swarm, opts }: Omit<ContentOpts, 'report'>,
): ImportedStack {
  const lost = [...refusals];
  const report: Report = (what) => void (lost.includes(what) || lost.push(what));
  const specs = translated.map(({ spec }) => spec);
  const { content, before: creations, configs } = contentOf(specs, { stack, swarm, opts, report });
  for (const { spec, notes } of translated)
    for (const note of notes) report(`service ${shortName(stack, spec.name)}: ${note}`);
  const secrets = translated.flatMap((service) => service.secrets);
  const before = [...new Set([...creations, ...secrets.flatMap((secret) => secret.before ?? [])])];
  const path = `${fileNameOf(stack)}.yml`;
  const data = stackText(content, headOf({ stack, path, before, lost }));
  const files = [{ path, data }, ...configs, ...secrets.flatMap(({ file }) => file ?? [])];
  return {
    name: stack,
    path,
    services: specs.map(({ name }) => shortName(stack, name)),
    files,
    before,
    lost,
  };
}

/** Decodes a service's spec as Shoal's API would. Returns the line for the report if the API would refuse it. */
function decodedSpec({ Spec }: ServiceJson): ServiceSpec | string {
  try {
    const spec = decodeBody(serviceSpec, Spec);
    checkServiceSpec(spec);
    return spec;
  } catch (error) {
    return `service ${Spec.Name}: it is left out, because Shoal refuses it: ${messageOf(error)}`;
  }
}

interface ContentOpts {
  readonly stack: string;
  readonly swarm: SwarmObjects;
  readonly opts: StackFileOpts;
  readonly report: Report;
}

interface Content {
  readonly content: Compose;
  readonly before: readonly string[];
  readonly configs: readonly NonNullable<ComposedFile['file']>[];
}

function contentOf(specs: readonly ServiceSpec[], { stack, swarm, opts, report }: ContentOpts): Content {
  const keys = stackKeys(stack, swarm.networks, specs);
  const services = specs.map((spec) => {
    const key = shortName(stack, spec.name);
    return [key, composeService(spec, keys, opts, (what) => report(`service ${key}: ${what}`))] as const;
  });
  const networks = swarm.networks.flatMap((network) => {
    const key = keys.networks.get(network.Id);
    const { addressPools } = swarm;
    return key === undefined
      ? []
      : [{ key, ...composeNetwork(network, { stack, key, addressPools }, report) }];
  });
  const secrets = usedFiles(swarm.secrets, keys.secrets, (file) => composeSecret(file, report));
  const configs = usedFiles(swarm.configs, keys.configs, (file, key) => composeConfig(file, stack, key));
  const mounts = specs.flatMap(({ task }) => task.container.mounts ?? []);
  return {
    content: {
      services: Object.fromEntries(services),
      networks: Object.fromEntries(
        networks
          // `docker stack deploy` creates the network `default` by itself, so it needs an entry only if it has settings.
          .filter(({ key, network }) => key !== 'default' || network !== null)
          .map(({ key, network }) => [key, network]),
      ),
      volumes: composeVolumes(mounts, keys, report),
      secrets: Object.fromEntries(secrets.map(({ key, entry }) => [key, entry])),
      configs: Object.fromEntries(configs.map(({ key, entry }) => [key, entry])),
    },
    before: [...networks, ...secrets, ...configs].flatMap(({ before }) => before ?? []),
    configs: configs.flatMap(({ file }) => file ?? []),
  };
}

function usedFiles(
  files: readonly SwarmFile[],
  keys: Keys,
  compose: (file: SwarmFile, key: string) => ComposedFile,
): (ComposedFile & { readonly key: string })[] {
  return files.flatMap((file) => {
    const key = keys.get(file.Spec.Name);
    return key === undefined ? [] : [{ key, ...compose(file, key) }];
  });
}

/** Chooses the stack file's keys for the networks, volumes, secrets and configs that the services use. */
function stackKeys(
  stack: string,
  networks: readonly NetworkJson[],
  specs: readonly ServiceSpec[],
): StackKeys {
  const containers = specs.map(({ task }) => task.container);
  const targets = new Set(specs.flatMap(({ task }) => task.networks ?? []).map(({ target }) => target));
  const used = networks.filter(({ Id }) => targets.has(Id));
  const networkKeys = keysOf(
    stack,
    used.map(({ Name }) => Name),
  );
  return {
    stack,
    networks: new Map(used.map(({ Id, Name }) => [Id, networkKeys.get(Name) ?? Name])),
    volumes: keysOf(
      stack,
      containers.flatMap(({ mounts = [] }) =>
        mounts.flatMap(({ type, source }) => (type === 'volume' && source ? [source] : [])),
      ),
    ),
    secrets: keysOf(
      stack,
      containers.flatMap(({ secrets = [] }) => secrets.map(({ name }) => name)),
    ),
    configs: keysOf(
      stack,
      containers.flatMap(({ configs = [] }) => configs.map(({ name }) => name)),
    ),
  };
}

interface Head {
  readonly stack: string;
  readonly path: string;
  readonly before: readonly string[];
  readonly lost: readonly string[];
}

/** Returns the comment at the top of a stack file: how to deploy it, and what is missing. */
function headOf({ stack, path, before, lost }: Head): string {
  const commands = [...before, shellLine(['docker', 'stack', 'deploy', '-c', path, stack])];
  return [
    'Made by "shoal import-swarm". To deploy it, run on a manager:',
    ...commands.map((command) => `  ${command}`),
    ...(lost.length === 0 ? [] : ['What does not carry over:', ...lost.map((what) => `  ${what}`)]),
  ]
    .flatMap((line) => line.split('\n'))
    .map((line) => ` ${line}`)
    .join('\n');
}

/** Returns the text of a stack file. Docker's client reads YAML 1.1, where more texts need quotes than in 1.2. */
function stackText(content: Compose, head: string): string {
  const parts = Object.entries(content).filter(([, part]) => filled(part as object) !== undefined);
  const escaped = parts.map(([name, part]) => [name, withoutVariables(part)]);
  const document = new Document(
    { version: versionFor(content), ...Object.fromEntries(escaped) },
    { version: '1.1', aliasDuplicateObjects: false },
  );
  visit(document, {
    Pair(_key, { key, value }) {
      if (isScalar(key) && key.value === 'mode' && isScalar(value) && typeof value.value === 'number')
        value.format = 'OCT';
    },
  });
  document.commentBefore = head;
  return document.toString({ lineWidth: 0, nullStr: '' });
}

/** Returns the lowest version of the format that has all keys, so that older clients accept the file, too. */
function versionFor(content: Compose): string {
  const text = JSON.stringify(content);
  if (text.includes('"oom_score_adj":')) return '3.13';
  return text.includes('"start_interval":') ? '3.12' : '3.9';
}
