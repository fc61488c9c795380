import { withShortDigests } from '#proto/base/text.ts';
import { credentialHider, type Hider } from '#proto/text/credentials.ts';
import type { SpecDifference } from '#proto/text/spec-difference.ts';

/* Describes the difference between two service specs as text. */

/** Returns the difference as lines without credentials, such as `- TaskTemplate.ContainerSpec.Image: nginx:1`. */
export function differenceLines(
  { removed, added }: SpecDifference,
  hide: Hider = credentialHider([]),
): string[] {
  const lines = [
    ...removed.map((value) => ({ sign: '-', name: value.path.join('.'), ...value })),
    ...added.map((value) => ({ sign: '+', name: value.path.join('.'), ...value })),
  ];
  // The sort is stable: old values stay before new ones.
  lines.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  return lines.map(({ sign, name, value }) => `${sign} ${name}: ${hide(name, value)}`);
}

/** A summary names at most this many settings and counts the rest. */
const NAMED_MAX = 3;

/** Fields whose values are short enough for a summary. */
const WITH_VALUES: Readonly<Record<string, string>> = { Image: 'image', Replicas: 'replicas' };

/** Returns what changed in a few words, such as `image nginx:1 to nginx:2, env`. */
export function differenceSummary({ removed, added }: SpecDifference): string {
  const names = new Set([...added, ...removed].map(({ path }) => settingOf(path)));
  const main = Object.keys(WITH_VALUES).filter((name) => names.has(name));
  const words = [...new Set([...main, ...names])].map((name) => {
    const label = WITH_VALUES[name];
    if (label === undefined) return wordsOf(name);
    const [old, now] = [removed, added].map((values) => values.find(({ path }) => settingOf(path) === name));
    return old && now ? `${label} ${changeOf(old.value, now.value)}` : label;
  });
  const more = words.length - NAMED_MAX;
  return words.slice(0, NAMED_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** Fields that only group others. */
const GROUPS = new Set(['TaskTemplate', 'ContainerSpec', 'Mode', 'Replicated', 'EndpointSpec', 'Resources']);

function settingOf(path: readonly string[]): string {
  return path.find((name) => !GROUPS.has(name)) ?? path.join('.');
}

/** Converts a field name to words: `StopGracePeriod` to `stop grace period`. */
function wordsOf(name: string): string {
  return name.replace(/([a-z])([A-Z])/g, '$1 $2').toLowerCase();
}

/** Digests show only if the name stays, as it does for the images that a deployment builds. */
function changeOf(old: string, now: string): string {
  const [oldName] = old.split('@');
  const [name, digest] = now.split('@');
  return oldName === name ? withShortDigests(`${old} to ${digest ?? now}`) : `${oldName} to ${name}`;
}
