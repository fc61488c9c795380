import { type Command, Option } from 'commander';

export type CommandName = 'create' | 'update';

/** An option of `shoal service create`, `update` or both. */
export interface Flag<T> {
  /** As commander takes it, such as `-u, --user <name>`. Absent for a command that lacks the option. */
  readonly create?: string | undefined;
  readonly update?: string;
  readonly help: string;
  /** A switch gets `true` or `false`. Throws InvalidArgumentError. */
  readonly parse: (text: string, command: CommandName) => T;
}

/** Returns an option that both commands have. */
export function flag<T>(syntax: string, help: string, parse: Flag<T>['parse']): Flag<T> {
  return { create: syntax, update: syntax, help, parse };
}

/** Returns an option that takes no value, except as `--name=false`. */
export function switchFlag(syntax: string, help: string): Flag<boolean> {
  return flag(syntax, help, (text) => text === 'true');
}

/** The values of a command's options, which are collected while commander parses the command line. */
export class GivenFlags {
  readonly #values = new Map<Flag<unknown>, unknown[]>();

  /** Adds the options to the command. */
  constructor(command: Command, name: CommandName, flags: readonly Flag<unknown>[]) {
    for (const each of flags) {
      const syntax = each[name];
      if (syntax === undefined) continue;
      const take = (text: string): void =>
        void this.#values.set(each, [...this.all(each), each.parse(text, name)]);
      const option = new Option(syntax, each.help);
      if (option.required) command.addOption(option.argParser(take));
      else addSwitch(command, option, take);
    }
  }

  /** The options that were given. */
  get flags(): Flag<unknown>[] {
    return [...this.#values.keys()];
  }

  all<T>(of: Flag<T>): readonly T[] {
    return (this.#values.get(of) ?? []) as T[];
  }

  last<T>(of: Flag<T>): T | undefined {
    return this.all(of).at(-1);
  }
}

/** Commander has no switches with a value, as docker's client has, so `--name=true` and `--name=false` are hidden options. */
function addSwitch(command: Command, option: Option, take: (text: string) => void): void {
  command.addOption(option).on(`option:${option.name()}`, () => take('true'));
  for (const value of ['true', 'false']) {
    const valued = new Option(`${option.long}=${value}`).hideHelp();
    command.addOption(valued).on(`option:${valued.name()}`, () => take(value));
  }
}
