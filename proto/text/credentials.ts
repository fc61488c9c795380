import { percentDecoded } from '../base/text.ts';
import { HOOK_LABELS } from '../types/settings/task-table.ts';

/* Hides what looks like a credential in the differences of specs. Plans end up in the logs of CI systems. */

const HIDDEN = '(hidden)';
/** Hiding a shorter value wherever it occurs would garble the text, and show by the gaps what the value is. */
const CHARS_MIN = 4;
/** Such a password may also be the start of other words, as `postgres` is of `postgresql`. */
const PLAIN_WORD = /^([a-z]{1,11}|\d{1,11})$/;
const SWITCH = /^(true|false|none|null|enabled|disabled|required)$/i;

const CREDENTIAL_NAME = /pass|secret|token|credential|private|salt|key($|_)|pwd|dsn/i;
/** Inside a text, only the end of a name counts: `--password` has a credential, `--password-file` has none. */
const NAME_END =
  '(?:password|passwd|passphrase|pass|pwd|secret|token|(?:api|access|account|secret|private)[_-]?key)';
const QUOTED = `"[^"]+"|'[^']+'`;
const OPTION = `--?[\\w.-]{0,40}?${NAME_END}`;
const OPTION_WORD = new RegExp(`^${OPTION}$`, 'i');
/** A variable, or an option with its value in the same word. */
const ASSIGNMENT = /^([^=\s]+)=(.+)$/s;

/** A password in base64 may have slashes; `:5000/@scope` is a port and a path. */
const IN_URL =
  /(:\/\/[^\s:/@]*:)((?!\d{1,5}\/(?:[^\s@]{0,200}\/)?@)[^\s@]{1,4000}(?:@[^\s/@]{0,500})*(?=@))/g;
const IN_HEADER = /(authorization["']?: ?["']?(?:\w+ (?=[^\s|]))?)([^\s|"']+)/gi;

/** Each matches the text before a credential, and the credential. */
const PATTERNS: readonly RegExp[] = [
  IN_URL,
  IN_HEADER,
  new RegExp(String.raw`([?&][\w.-]{0,40}?${NAME_END}=)([^\s&"']+)`, 'gi'),
  new RegExp(String.raw`(;\s?[\w.-]{0,40}?${NAME_END} ?= ?)(${QUOTED}|[^;"']+)`, 'gi'),
  new RegExp(String.raw`((?<![?&][\w.-]{0,60})${NAME_END}=)(${QUOTED}|[^\s;"']+)`, 'gi'),
  new RegExp(String.raw`(${NAME_END}["']?: ?)(${QUOTED}|(?<= )[^\s,|"']+)`, 'gi'),
  new RegExp(String.raw`((?:^|\s)${OPTION} )(${QUOTED}|[^\s"'-]\S*)`, 'gi'),
];

/** Returns a message without the credentials of URLs and headers that it quotes. The other patterns would match its own words. */
export function withoutQuotedCredentials(message: string): string {
  return message.replace(IN_URL, `$1${HIDDEN}`).replace(IN_HEADER, `$1${HIDDEN}`);
}

/** Returns a value of a field, such as `TaskTemplate.ContainerSpec.Env`, without credentials. Lists and objects are JSON. */
export type Hider = (field: string, value: string) => string;

/** Returns a function that hides credentials. Those of `specs`, in the form of the Engine API, and `secrets` are hidden anywhere. */
export function credentialHider(specs: readonly unknown[], secrets: readonly string[] = []): Hider {
  const found = new Set(secrets);
  const collect = (credential: string): string => {
    // A reference to a variable, a template or a file has no credential, and a switch is none.
    if (!/^(\$\{?[A-Z_]+\}?$|\$\(|\{\{|\/run\/secrets\/)/.test(credential) && !SWITCH.test(credential))
      found.add(credential);
    return credential;
  };
  for (const spec of specs) mapTexts(spec, '', (text, place) => replaceCredentials(text, place, collect));
  const hideKnown = hiderOfValues([...found]);
  const hide = (text: string, place: Place): string =>
    replaceCredentials(hideKnown(text), place, () => HIDDEN);
  return (field, value) => {
    const isText = /(Labels|Options|Sysctls)\.|\.Env$/.test(field);
    // Neither is a copy of a password, even if that is `postgres` or `1000`.
    if (!isText && (field.endsWith('.Image') || /^-?\d+$/.test(value))) return value;
    const json = isText ? undefined : parsed(value);
    return json === undefined
      ? String(mapTexts(value, field, hide))
      : JSON.stringify(mapTexts(json, field, hide));
  };
}

/** Where a text is: in which field, and in a list after which item. */
interface Place {
  readonly field: string;
  readonly previous?: unknown;
}

function mapTexts(
  value: unknown,
  field: string,
  change: (text: string, place: Place) => string,
  previous?: unknown,
): unknown {
  if (typeof value === 'string') {
    const hooks = HOOK_LABELS.some((label) => field.endsWith(label)) ? parsed(value) : undefined;
    return hooks ? JSON.stringify(mapTexts(hooks, 'Hook', change)) : change(value, { field, previous });
  }
  if (Array.isArray(value)) return value.map((item, at) => mapTexts(item, field, change, value[at - 1]));
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([key, inner]) => [
    key,
    mapTexts(inner, `${field}.${key}`, change),
  ]);
  return Object.fromEntries(entries);
}

function replaceCredentials(text: string, place: Place, replace: (credential: string) => string): string {
  const inner = PATTERNS.reduce(
    (shown, pattern) =>
      shown.replace(pattern, (_all, before: string, credential: string) => {
        const quote = /^["']/.exec(credential)?.[0] ?? '';
        return before + quote + replace(quote ? credential.slice(1, -1) : credential) + quote;
      }),
    text,
  );
  const at = startOfCredential(text, place);
  return at === undefined ? inner : text.slice(0, at) + replace(text.slice(at));
}

/** Returns the index from which all of a text is a credential, because of the name of its variable, option or label. */
function startOfCredential(text: string, { field, previous }: Place): number | undefined {
  if (typeof previous === 'string' && OPTION_WORD.test(previous) && !text.startsWith('-')) return 0;
  const [, label] = /(?:Labels|Options)\.(.+)$/.exec(field) ?? [];
  // Shoal's own labels name secrets, but have none.
  if (label !== undefined)
    return !label.startsWith('shoal.') && new RegExp(`(${NAME_END}|auth\\.users)$`, 'i').test(label)
      ? 0
      : undefined;
  const [, name] = ASSIGNMENT.exec(text) ?? [];
  if (name === undefined) return undefined;
  const isCredential = /\.(Env|environment)$/.test(field)
    ? CREDENTIAL_NAME.test(name) && !name.endsWith('_FILE')
    : OPTION_WORD.test(name);
  return isCredential ? name.length + 1 : undefined;
}

/** The longest value goes first: one that contains another would otherwise stay partly visible. */
function hiderOfValues(values: readonly string[]): (text: string) => string {
  const forms = values
    .flatMap((value) => [value, percentDecoded(value), encodeURIComponent(value.toWellFormed())])
    .flatMap((value) => [value, JSON.stringify(value).slice(1, -1)])
    .filter((value) => value.length >= CHARS_MIN && !HIDDEN.includes(value));
  const patterns = [...new Set(forms)]
    .sort((a, b) => b.length - a.length)
    .map((value) => (PLAIN_WORD.test(value) ? new RegExp(`${value}(?![a-zA-Z])`, 'g') : value));
  return (text) => patterns.reduce<string>((shown, pattern) => shown.replaceAll(pattern, HIDDEN), text);
}

/** Returns the list or object in a text; undefined for any other text. */
export function parsed(text: string): object | undefined {
  try {
    return /^[[{]/.test(text) ? (JSON.parse(text) as object) : undefined;
  } catch {
    return undefined;
  }
}
