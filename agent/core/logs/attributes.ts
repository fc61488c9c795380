import { matchingTexts } from '#proto/base/user-pattern.ts';
import { executeTemplate, type TemplateFunctions } from '#proto/go-template/execute.ts';
import { shortId } from '#proto/image/digest.ts';
import type { Options } from '#proto/logs/attribute-options.ts';
import { patternOf, withTag } from '#proto/logs/attribute-options.ts';
import type { ContainerSpec } from '../containers/record.ts';

/* What a log says of its container: the tag, and chosen labels and variables. */

export type LoggedContainer = Pick<
  ContainerSpec,
  'id' | 'name' | 'imageId' | 'path' | 'args' | 'config' | 'hostConfig'
>;

/** Templates have no lists, so `split` returns a map by position. */
const TAG_FUNCTIONS: TemplateFunctions = {
  split: (text = '', separator = '') =>
    new Map(
      String(text)
        .split(String(separator))
        .map((part, index) => [String(index), part]),
    ),
  join: (parts = '', separator = '') =>
    parts instanceof Map ? [...parts.values()].join(String(separator)) : parts,
  lower: (text = '') => String(text).toLowerCase(),
  upper: (text = '') => String(text).toUpperCase(),
  truncate: (text = '', length = 0) => String(text).slice(0, Number(length)),
};

/** Returns the expanded `--log-opt tag`; by default the container's short id. */
export function logTag(container: LoggedContainer, hostname: string): string {
  const { id, name, imageId, path, args, config, hostConfig } = container;
  const image = config.Image ?? '';
  const fields = {
    ...{ ID: shortId(id), FullID: id, ContainerID: id, Name: name, ContainerName: `/${name}` },
    ...{ ImageID: shortId(imageId), ImageFullID: imageId, ImageName: image, ContainerImageName: image },
    ...{ Command: [path, ...args].join(' '), Hostname: hostname, DaemonName: 'docker' },
    ContainerLabels: new Map(Object.entries(config.Labels ?? {})),
  };
  return withTag(hostConfig.LogConfig?.Config?.tag || '{{.ID}}', (tag) =>
    executeTemplate(tag, fields, TAG_FUNCTIONS),
  );
}

/** Returns the labels and variables that the log options choose. A variable replaces a label of the same name. */
export function logAttributes({ config, hostConfig }: LoggedContainer): Map<string, string> {
  const options = hostConfig.LogConfig?.Config ?? {};
  const variables = (config.Env ?? [])
    .filter((entry) => entry.includes('='))
    .map((entry) => [entry.slice(0, entry.indexOf('=')), entry.slice(entry.indexOf('=') + 1)] as const);
  return new Map([
    ...chosenBy(options, 'labels', Object.entries(config.Labels ?? {})),
    ...chosenBy(options, 'env', variables),
  ]);
}

type Attribute = readonly [name: string, value: string];

function chosenBy(options: Options, option: string, all: readonly Attribute[]): Attribute[] {
  const pattern = patternOf(options, `${option}-regex`);
  const names = all.map(([name]) => name);
  const chosen = new Set([
    ...(options[option]?.split(',') ?? []),
    ...(pattern ? matchingTexts(pattern, names) : []),
  ]);
  return all.filter(([name]) => chosen.has(name));
}
