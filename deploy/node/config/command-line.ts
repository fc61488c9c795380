import { Command, InvalidArgumentError, Option } from 'commander';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { IGNORED_SETTINGS } from './ignored-settings.ts';
import {
  COUNT,
  DRIVER_OPTIONS,
  LIST,
  NUMBER,
  PAIRS,
  POOLS,
  SETTINGS,
  type SettingType,
  SWITCH,
  ULIMITS,
} from './settings.ts';

/** An address range from which subnets for this machine's networks are taken. */
export interface AddressPool {
  readonly base: string;
  readonly size: number;
}

export const CONFIG_FILE = '/etc/shoal/daemon.json';

/** The parsed command line. */
export interface CommandLine {
  /** Settings by their keys in daemon.json, with the value types of that file. */
  readonly settings: Readonly<Record<string, unknown>>;
  readonly configFile: { readonly path: string; readonly isDefault: boolean };
  readonly validate: boolean;
  readonly removeEverything: boolean;
  readonly removeNetwork: boolean;
  readonly stopContainers: boolean;
  readonly yes: boolean;
}

/** Parses argv. For --help, --version or an invalid flag, prints the answer and ends the process. */
export function readCommandLine(argv: readonly string[]): CommandLine {
  const { command, keyOf } = daemonCommand();
  // dockerd reads `-H=ADDRESS` as `-H ADDRESS`; commander would keep the `=` as part of the value.
  const words = argv.map((word) => word.replace(/^(-[A-Za-z])=(?=.)/, '$1'));
  command.parse(words, { from: 'user' });
  const flags = command.opts<Record<string, unknown>>();
  const given = [...keyOf].filter(([name]) => command.getOptionValueSource(name) === 'cli');
  return {
    settings: Object.fromEntries(given.map(([name, key]) => [key, flags[name]])),
    configFile: {
      path: flags['configFile'] as string,
      isDefault: command.getOptionValueSource('configFile') === 'default',
    },
    validate: flags['validate'] === true,
    removeEverything: flags['removeEverything'] === true,
    removeNetwork: flags['removeNetwork'] === true,
    stopContainers: flags['stopContainers'] === true,
    yes: flags['yes'] === true,
  };
}

/** Returns the command `shoald`, and a map from commander's option names to the keys of daemon.json. */
export function daemonCommand(): { readonly command: Command; readonly keyOf: ReadonlyMap<string, string> } {
  const command = new Command('shoald')
    .description('The daemon of a Shoal node. Flags have the same names as in dockerd.')
    .version(SHOAL_VERSION, '-v, --version')
    // Show only the description: commander would append notes such as the preset of a flag without a value.
    .configureHelp({ optionDescription: ({ description }) => description })
    .option('--config-file <file>', `JSON file with the same settings (default: ${CONFIG_FILE})`, CONFIG_FILE)
    .option('--validate', 'check the configuration, then exit', false)
    .option(
      '--remove-everything',
      'remove all containers, interfaces and files of this daemon, then exit; asks only at a terminal',
      false,
    )
    .option(
      '--remove-network',
      'remove the interfaces, rules and HAProxy of a stopped daemon without running containers, then exit',
      false,
    )
    .option(
      '--stop-containers',
      'stop all containers and the daemon before the machine shuts down, then exit',
      false,
    )
    .option('-y, --yes', 'remove without asking', false);
  return { command, keyOf: addSettings(command) };
}

/** Adds the flags of the settings. Returns a map from commander's option names to the keys of daemon.json. */
function addSettings(command: Command): Map<string, string> {
  const ignored = IGNORED_SETTINGS.map(({ key, flag = key, kind }) => ({
    ...{ key, kind, help: '' },
    flag: flag === '' ? '' : `--${flag} ${kind === SWITCH ? '[boolean]' : '<value>'}`,
  }));
  const shown = SETTINGS.map(({ help, fallback, ...setting }) => ({
    ...setting,
    help: fallback === undefined ? help : `${help} (default: ${fallback})`,
  }));
  const options = [...shown, ...ignored].flatMap(({ key, flag, kind, help }) => {
    if (flag === '') return [];
    const option = new Option(flag, help).argParser(parserOf(kind));
    const words = wordsOf(kind);
    if (words !== undefined) option.argChoices = [...words];
    if (kind === SWITCH) option.preset('true');
    if (help === '') option.hideHelp();
    command.addOption(option);
    return [[option.attributeName(), key] as const];
  });
  return new Map(options);
}

/** Returns the allowed values of an enum setting; undefined for other types. */
function wordsOf({ schema }: SettingType): readonly string[] | undefined {
  return (schema as { enum?: readonly string[] }).enum;
}

type Parser = (text: string, before: unknown) => unknown;

/** Returns a parser that converts a flag's text to the type that the setting has in daemon.json. */
function parserOf(kind: SettingType): Parser {
  const words = wordsOf(kind);
  if (words !== undefined) return (text) => checked(words.includes(text), text, kind);
  return PARSERS.get(kind) ?? ((text) => text);
}

const SWITCHES: Readonly<Record<string, boolean>> = { true: true, 1: true, false: false, 0: false };

const PARSERS: ReadonlyMap<SettingType, Parser> = new Map<SettingType, Parser>([
  [SWITCH, (text) => SWITCHES[checked(Object.hasOwn(SWITCHES, text), text, SWITCH)]],
  [NUMBER, (text) => Number(checked(/^-?\d+$/.test(text), text, NUMBER))],
  [COUNT, (text) => Number(checked(/^\d+$/.test(text), text, COUNT))],
  [LIST, (text, before = []) => [...(before as string[]), text]],
  [PAIRS, (text, before) => ({ ...(before as object), ...pairOf(text) })],
  [DRIVER_OPTIONS, (text, before = {}) => withDriverOption(before as Record<string, object>, text)],
  [POOLS, (text, before = []) => [...(before as AddressPool[]), poolOf(text)]],
  [ULIMITS, (text, before) => ({ ...(before as object), ...ulimitOf(text) })],
]);

function checked(isRight: boolean, text: string, { expected }: SettingType): string {
  if (isRight) return text;
  throw new InvalidArgumentError(`${expected} is expected.`);
}

function pairOf(text: string): Record<string, string> {
  const at = text.indexOf('=');
  return at < 0 ? { [text]: '' } : { [text.slice(0, at)]: text.slice(at + 1) };
}

/** Adds `bridge=NAME=VALUE` to the options of its driver. */
function withDriverOption(before: Record<string, object>, text: string): Record<string, object> {
  const [, driver, option = ''] = /^(\w+)=(.+)$/.exec(text) ?? [];
  if (driver === undefined) throw new InvalidArgumentError('DRIVER=NAME=VALUE is expected.');
  return { ...before, [driver]: { ...before[driver], ...pairOf(option) } };
}

/** Parses `base=10.10.0.0/16,size=24`. */
function poolOf(text: string): AddressPool {
  const parts = new Map(text.split(',').map((part) => part.split('=') as [string, string]));
  const base = parts.get('base');
  const size = Number(parts.get('size'));
  if (base === undefined || !Number.isInteger(size)) {
    throw new InvalidArgumentError('base=CIDR,size=BITS is expected.');
  }
  return { base, size };
}

/** Parses `nofile=1024:4096`; a single number sets both limits. */
function ulimitOf(text: string): Record<string, { Name: string; Soft: number; Hard: number }> {
  const [, name = '', soft, hard = soft] = /^([a-z]+)=(-?\d+)(?::(-?\d+))?$/.exec(text) ?? [];
  if (name === '') throw new InvalidArgumentError('NAME=SOFT[:HARD] is expected, such as nofile=1024:4096.');
  return { [name]: { Name: name, Soft: Number(soft), Hard: Number(hard) } };
}
