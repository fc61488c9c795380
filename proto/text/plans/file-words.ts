import type { Json } from '../../api/docker.ts';
import type { FieldChange } from '../../api/stacks.ts';
import { shellLine } from '../../base/text.ts';
import { FOLDER_SETTINGS } from '../../types/settings/folder-table.ts';
import type { LabelMap } from '../../types/specs.ts';
import { FILES, parseFilesTag } from '../../types/volumes/folders.ts';
import { parsed } from '../credentials.ts';
import { bytesOf, cpusOf, durationOf } from './file-units.ts';

/* Translates the changed fields of a plan, which have the Engine API's names and units, to those of a Compose file. */

/** The keys of fields, and of all fields below them, unless they are the API's names in snake case. The first match counts. */
const KEYS: readonly (readonly [field: string, key: string])[] = Object.entries({
  Env: 'environment',
  Args: 'command',
  Command: 'entrypoint',
  Dir: 'working_dir',
  Groups: 'group_add',
  OpenStdin: 'stdin_open',
  Mounts: 'volumes',
  Hosts: 'extra_hosts',
  'DNSConfig.Nameservers': 'dns',
  'DNSConfig.Search': 'dns_search',
  'DNSConfig.Options': 'dns_opt',
  CapabilityAdd: 'cap_add',
  CapabilityDrop: 'cap_drop',
  PidMode: 'pid',
  IpcMode: 'ipc',
  CgroupnsMode: 'cgroup',
  Umask: 'umask',
  Privileges: 'security_opt',
  'LogDriver.Name': 'logging.driver',
  LogDriver: 'logging',
  'Resources.SwapBytes': 'memswap_limit (swap alone)',
  'Resources.MemorySwappiness': 'mem_swappiness',
  Resources: 'deploy.resources',
  RestartPolicy: 'deploy.restart_policy',
  'Placement.MaxReplicas': 'deploy.placement.max_replicas_per_node',
  'Placement.Platforms': 'platform',
  Placement: 'deploy.placement',
  'Mode.Replicated.Replicas': 'deploy.replicas',
  'Mode.ReplicatedJob.TotalCompletions': 'deploy.replicas',
  'Mode.ReplicatedJob': 'deploy',
  UpdateConfig: 'deploy.update_config',
  RollbackConfig: 'deploy.rollback_config',
  'EndpointSpec.Ports': 'ports',
  'EndpointSpec.Mode': 'deploy.endpoint_mode',
});
const WORDS: Readonly<Record<string, string>> = { NanoCPUs: 'cpus', MemoryBytes: 'memory' };
/** The names below these fields are the user's. */
const MAP = /^(.*?(?:Labels|Sysctls|Options|DriverOpts))\.(.*)$/s;

const UNITS: readonly (readonly [name: RegExp, format: (count: number) => string | undefined])[] = [
  [/(Interval|Timeout|Period|Delay|Monitor|Window)$/, (ns) => (ns === 0 ? '0s' : durationOf(ns))],
  [/(Bytes|Size)$/, (bytes) => (bytes > 0 ? bytesOf(bytes) : undefined)],
  [/NanoCPUs$/, cpusOf],
  [/Mode$/, (mode) => `0${mode.toString(8)}`],
];

const FINGERPRINT_CHARS = 12;

/** A key of the file with one of its values. */
type Entry = readonly [key: string, value: string];

/** Returns a change under the file's keys. Several keys result if a mount changes together with its volume's settings. */
export function inFileWords(
  { Field, Removed, Added }: FieldChange,
  stack: string | undefined,
): FieldChange[] {
  const short = (name: string): string =>
    stack !== undefined && name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
  const [old = [], now = []] = [Removed, Added].map((values) =>
    values.flatMap((value) => entriesOf(Field, value, short)),
  );
  const isMount = Field.endsWith('.Mounts');
  const differing = (entries: readonly Entry[], others: readonly Entry[]): Entry[] => {
    // Hidden values look alike although they may differ.
    const same = others.filter(([, value]) => isMount && !value.includes('(hidden)')).map(String);
    return entries.filter((entry) => !same.includes(String(entry)));
  };
  const [removed, added] = [differing(old, now), differing(now, old)];
  const valuesAt = (entries: readonly Entry[], key: string): string[] => [
    ...new Set(entries.filter(([each]) => each === key).map(([, value]) => value)),
  ];
  return [...new Set([...removed, ...added].map(([key]) => key))].map((key) => ({
    Field: key,
    Removed: valuesAt(removed, key),
    Added: valuesAt(added, key),
  }));
}

function keyOf(field: string): string {
  if (field.startsWith('Labels.')) return `deploy.labels.${field.slice('Labels.'.length)}`;
  const [, path = field, name] = MAP.exec(field) ?? [];
  const own = path.replace(/^TaskTemplate\.(ContainerSpec\.)?/, '');
  const [start = '', key] = KEYS.find(([each]) => `${own}.`.startsWith(`${each}.`)) ?? [];
  const rest = own.slice(start.length).split('.').filter(Boolean).map(wordOf);
  return [key, ...rest, name].filter((part) => part !== undefined).join('.');
}

function wordOf(name: string): string {
  return WORDS[name] ?? name.replace(/([a-z])([A-Z])/g, '$1_$2').toLowerCase();
}

function entriesOf(field: string, value: string, short: (name: string) => string): Entry[] {
  const key = keyOf(field);
  if (MAP.test(field)) return [[key, value]];
  if (key === 'secrets' || key === 'configs') return [[key, short(value)]];
  const json = parsed(value);
  if (json === undefined) return [[key, /^-?\d+$/.test(value) ? withUnit(field, Number(value)) : value]];
  if (Array.isArray(json)) return [[key, commandText(key, json.map(String))]];
  if (key === 'volumes') return mountEntries(asInProject(json as Json), short);
  return [[key, itemText(key, json as Json, short)]];
}

function withUnit(name: string, count: number): string {
  return UNITS.find(([pattern]) => pattern.test(name))?.[1](count) ?? String(count);
}

function commandText(key: string, words: readonly string[]): string {
  const [kind, ...rest] = words;
  const isTest = key === 'healthcheck.test';
  if (isTest && kind === 'CMD-SHELL') return rest.join(' ');
  return shellLine(isTest && kind === 'CMD' ? rest : words).replaceAll("'(hidden)'", '(hidden)');
}

/** Returns an item of a list in the file's short form, followed by the settings for which that form has no place. */
function itemText(key: string, item: Json, short: (name: string) => string): string {
  const joined = (separator: string, ...parts: unknown[]): string => parts.filter(Boolean).join(separator);
  switch (key) {
    case 'ports': {
      const { PublishedPort, TargetPort, Protocol, PublishMode, ...rest } = item;
      const ports = joined('/', joined(':', PublishedPort, TargetPort), Protocol !== 'tcp' && Protocol);
      return withSettings(ports, { ...rest, ...(PublishMode === 'host' && { Mode: PublishMode }) });
    }
    case 'networks': {
      const { Target, ...rest } = item;
      return withSettings(short(String(Target)), rest);
    }
    case 'devices': {
      const { PathOnHost, PathInContainer, CgroupPermissions } = item;
      return joined(':', PathOnHost, PathInContainer, CgroupPermissions);
    }
    case 'platform':
      return joined('/', item['OS'], item['Architecture']);
    case 'ulimits': {
      const { Name, ...rest } = item;
      return withSettings(String(Name), rest);
    }
    case 'deploy.placement.preferences':
      return `spread: ${(item['Spread'] as Json | undefined)?.['SpreadDescriptor']}`;
    default:
      return settingsOf(item).map(settingText).join(', ');
  }
}

/** Returns the volume of a project's folder as the bind that the file has, with the version of its files. */
function asInProject(mount: Json): Json {
  const { VolumeOptions, ...rest } = mount;
  const { Labels: labels = {}, Subpath = '' } = (VolumeOptions ?? {}) as {
    Labels?: LabelMap;
    Subpath?: string;
  };
  // The console runs this code, and browsers cannot load the parsers that `volumeSettingsOf` imports.
  const { [FOLDER_SETTINGS.folder.label]: folder, [FOLDER_SETTINGS.filesImage.label]: filesImage = '' } =
    labels;
  if (folder === undefined) return mount;
  const own = Object.entries(labels).filter(([label]) => !label.startsWith(FOLDER_SETTINGS.folder.label));
  const tag = parseFilesTag(filesImage);
  const Files = tag && `${tag.count} (${tag.fingerprint.slice(0, FINGERPRINT_CHARS)})`;
  const Source = folder + Subpath.slice(FILES.length);
  return { ...rest, Type: 'bind', Source, VolumeOptions: { Labels: Object.fromEntries(own), Files } };
}

/** The labels and the driver of a named volume have keys of their own, as in the file's section `volumes`. */
function mountEntries(mount: Json, short: (name: string) => string): Entry[] {
  const { Type, Source, Target, ReadOnly, BindOptions, VolumeOptions, TmpfsOptions, ImageOptions, ...rest } =
    mount;
  const { Labels, DriverConfig, Files, ...volume } = (VolumeOptions ?? {}) as Json;
  const { Name: Driver, Options: DriverOpts } = (DriverConfig ?? {}) as Json;
  const source = Type === 'volume' && Source ? short(String(Source)) : Source;
  const text = [source, Target, ReadOnly && 'ro'].filter(Boolean).join(':');
  const type = Type === 'volume' || Type === 'bind' ? {} : { Type };
  const options = Object.assign(type, BindOptions, volume, TmpfsOptions, ImageOptions, rest) as Json;
  const ofVolume = settingsOf({ Labels, Driver, DriverOpts });
  return [
    ['volumes', withSettings(text, options)],
    ...(typeof Files === 'string' ? [[`files in ${source}`, Files] as const] : []),
    ...ofVolume.map(([key, value]): Entry => [`volumes.${source || Target}.${key}`, value]),
  ];
}

function withSettings(text: string, settings: Json): string {
  const texts = settingsOf(settings).map(settingText);
  return texts.length === 0 ? text : `${text} (${texts.join(', ')})`;
}

function settingText([key, value]: Entry): string {
  return `${key}: ${value}`;
}

function settingsOf(value: unknown, field = ''): Entry[] {
  if (value === undefined || value === null) return [];
  if (typeof value === 'object' && !Array.isArray(value))
    return Object.entries(value).flatMap(([name, inner]) =>
      settingsOf(inner, field ? `${field}.${name}` : name),
    );
  const [, path = field, name] = MAP.exec(field) ?? [];
  const key = [
    ...path
      .replace(/SizeBytes$/, 'Size')
      .split('.')
      .map(wordOf),
    ...(name ? [name] : []),
  ].join('.');
  return [[key, typeof value === 'number' ? withUnit(field, value) : [value].flat(2).join(' ')]];
}
