import { ShoalError } from '../../base/errors.ts';
import { editDistance } from '../../base/text.ts';
import type { LabelMap, ServiceSpec } from '../specs.ts';
import { ROUTE_PREFIX, routeLabel, splitRouteLabel } from './http-table.ts';
import { INTERNAL_PREFIXES, type LabelledKind, SETTINGS } from './table.ts';

/** Maximum number of label warnings in one reply. Each takes about a millisecond, to find the most similar known name. */
export const LABEL_WARNINGS_MAX = 20;
/** Names are cut to this length for comparison, because long ones take more time. No known name is longer. */
const COMPARED_CHARS_MAX = 64;

/** Throws INVALID_ARGUMENT for a setting with an invalid value, unless the object has that value already (`stored`). */
export function checkSettings(kind: LabelledKind, labels: LabelMap = {}, stored: LabelMap = {}): void {
  const problems = Object.entries(labels)
    .filter(([name, value]) => value !== stored[name])
    .flatMap(([name, value]) => valueProblem(kind, name, value) ?? []);
  if (problems.length > 0)
    throw new ShoalError('INVALID_ARGUMENT', problems.slice(0, LABEL_WARNINGS_MAX).join('; '));
}

/** Returns a message for each `shoal.*` label that has no effect: it is unknown, on the wrong kind of object, or invalid. */
export function labelWarnings(kind: LabelledKind, labels: LabelMap | null = null): string[] {
  const internal = INTERNAL_PREFIXES[kind];
  return Object.entries(labels ?? {})
    .values()
    .filter(
      ([name]) =>
        (/^shoal\./i.test(name) || hasMistypedPrefix(name)) && !(internal && name.startsWith(internal)),
    )
    .map(([name, value]) => nameProblem(kind, name) ?? valueProblem(kind, name, value))
    .filter((problem) => problem !== undefined)
    .take(LABEL_WARNINGS_MAX)
    .toArray();
}

/** The rest of the name must be that of a setting, because other programs may have similar prefixes. */
function hasMistypedPrefix(name: string): boolean {
  const prefix = /^\w{4,6}(?=\.)/.exec(name)?.[0] ?? '';
  const isNear = editDistance(prefix, 'shoal') === 1 || withSwappedLetters('shoal').includes(prefix);
  return isNear && isSetting(withOwnPrefix(name));
}

function withOwnPrefix(name: string): string {
  return name.replace(/^\w+\./, 'shoal.');
}

function isSetting(name: string): boolean {
  const unnamed = splitRouteLabel(name)?.unnamed ?? name;
  return SETTINGS.some(({ label }) => label === unnamed);
}

/** Returns the warnings about the labels of a service, of its containers and of its volumes. */
export function serviceLabelWarnings({ labels, task: { container } }: ServiceSpec): string[] {
  const ofVolumes = (container.mounts ?? [])
    .values()
    .flatMap(({ volume }) => labelWarnings('volume', volume?.labels));
  return [
    ...labelWarnings('service', labels),
    ...labelWarnings('container', container.labels),
    ...ofVolumes.take(LABEL_WARNINGS_MAX),
  ];
}

/** Returns why a label is not a setting of this kind of object; undefined if it is one. */
export function nameProblem(kind: LabelledKind, name: string): string | undefined {
  const [, key, value] = /^([\w.-]+):\s*(.*)$/s.exec(name) ?? [];
  if (key !== undefined && isSetting(key))
    return `unknown ${kind} label "${name}": in a list of labels, write "${key}=${value}"`;
  const meant = withOwnPrefix(name);
  const { route = '', unnamed = meant } = splitRouteLabel(meant) ?? {};
  const label = SETTINGS.some((setting) => setting.label === unnamed)
    ? unnamed
    : nearestSetting(kind, unnamed).label;
  const named = SETTINGS.filter((setting) => setting.label === label);
  const known = named.find((setting) => setting.kind === kind) ?? (named[0] as (typeof SETTINGS)[number]);
  const how = known.kind === 'service' ? ' (--label, or deploy.labels in a stack file)' : '';
  const place = known.kind === kind ? '' : `a label of the ${known.kind}${how}`;
  const nearest = label.startsWith(ROUTE_PREFIX) ? routeLabel(route, label) : label;
  if (label !== unnamed || meant !== name)
    return `unknown ${kind} label ${name}: the nearest known name is ${nearest}${place && `, ${place}`}`;
  return place === '' ? undefined : `${kind} label ${name} has no effect: it must be ${place}`;
}

/** Returns why a setting's value is invalid; undefined if it is valid, or if the label is no setting. */
export function valueProblem(kind: LabelledKind, name: string, value: string): string | undefined {
  const label = splitRouteLabel(name)?.unnamed ?? name;
  const type = SETTINGS.find((setting) => setting.kind === kind && setting.label === label)?.type;
  if (type === undefined || type.parse(value) !== undefined) return undefined;
  const part = type.wrongPart?.(value);
  if (part !== undefined)
    return `invalid entry ${JSON.stringify(part)} in label ${name}: expected ${type.expected}`;
  return `invalid label ${name}=${value}: expected ${type.expected}`;
}

/** Also compares endings and single words of known names: `shoal.canary` is nearest to `shoal.update.canary`. */
function nearestSetting(kind: LabelledKind, name: string): (typeof SETTINGS)[number] {
  const typed = name.slice('shoal.'.length, COMPARED_CHARS_MAX).toLowerCase();
  const swapped = new Set(withSwappedLetters(typed));
  // Two swapped letters are a likelier slip than a wrong one: `hots` means `host`, not `hsts`.
  const distanceTo = (form: string): number =>
    Math.min(editDistance(typed, form), swapped.has(form) ? 0.5 : Infinity);
  const ranked = SETTINGS.map((setting) => {
    const endings = setting.label.split('.').map((_word, at, words) => words.slice(at).join('.'));
    // An ending wins a tie with a word: `host` means `http.host`, not `host-folder.follow`.
    const ofEndings = endings.slice(1).map((ending) => distanceTo(ending) - 0.05);
    // A whole name wins a tie with a part of another: `fonder` means `founder`, not `host-folder.follow`.
    const ofWhole = distanceTo(setting.label.slice('shoal.'.length)) - 0.1;
    // One slip in a name of the right kind beats any part: a service's `name` means `names`, not `cluster.name`.
    if (setting.kind === kind && ofWhole < 1) return { setting, distance: ofWhole - 1 };
    return {
      setting,
      distance: Math.min(ofWhole, ...ofEndings, ...setting.label.split(/[.-]/).map(distanceTo)),
    };
  });
  return ranked.reduce((best, next) => (next.distance < best.distance ? next : best)).setting;
}

/** Returns the texts that differ from this one in the order of two neighbouring letters. */
function withSwappedLetters(text: string): string[] {
  return Array.from(
    { length: text.length - 1 },
    (_item, at) => text.slice(0, at) + text.charAt(at + 1) + text.charAt(at) + text.slice(at + 2),
  );
}
