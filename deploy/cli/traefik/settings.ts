import type { LabelMap } from '#proto/types/specs.ts';

/*
 * Traefik's settings as flat keys, such as `http.routers.web.rule`: the form of its labels and of its command line. Traefik
 * ignores the case of keys, so they are in lower case here.
 */

export type Settings = ReadonlyMap<string, string>;

/** Ends the translation of one router. Its message completes the sentence "the router gets no route: …". */
export class Untranslatable extends Error {}

export function settingsOfLabels(labels: LabelMap | null | undefined): Settings {
  const entries = Object.entries(labels ?? {}).map(
    ([key, value]) => [key.toLowerCase(), value.trim()] as const,
  );
  return below(new Map(entries), 'traefik');
}

/** Returns the settings below a key, without that key in their names. */
export function below(settings: Settings, key: string): Settings {
  const inner = [...settings].filter(([name]) => name.startsWith(`${key}.`));
  return new Map(inner.map(([name, value]) => [name.slice(key.length + 1), value]));
}

/** Returns the settings of each object below a key, such as those of each router, by the object's name. */
export function objectsBelow(settings: Settings, key: string): ReadonlyMap<string, Settings> {
  const all = below(settings, key);
  const names = new Set([...all.keys()].map((name) => name.split('.')[0] ?? ''));
  return new Map([...names].sort().map((name) => [name, below(all, name)]));
}

/** Returns the items of a list, which is written with commas or as `KEY[0]`, `KEY[1]`. */
export function listAt(settings: Settings, key: string): string[] {
  const values = [...settings].filter(([name]) => withoutIndex(name) === key).map(([, value]) => value);
  return values.flatMap((value) => value.split(',').map((item) => item.trim())).filter((item) => item !== '');
}

export function withoutIndex(key: string): string {
  return key.replace(/\[\d+\]$/, '');
}

/** The words that Go's `strconv.ParseBool` takes for true. */
export function isTrue(value: string | undefined): boolean {
  return /^(1|t|true)$/i.test(value ?? '');
}

/** Whether a section such as `tls` is switched on, by `tls=true` or by any setting below it. */
export function hasSection(settings: Settings, key: string): boolean {
  return settings.has(key) ? isTrue(settings.get(key)) : below(settings, key).size > 0;
}

/** Returns the name of an object that labels define; undefined for one of another provider, such as `auth@file`. */
export function nameInLabels(reference: string): string | undefined {
  const [name, provider = 'swarm'] = reference.toLowerCase().split('@');
  return provider === 'swarm' || provider === 'docker' ? name : undefined;
}
