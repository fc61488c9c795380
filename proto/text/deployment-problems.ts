import type { NoticeLevel, StackProblem } from '../api/stacks.ts';
import { ShoalError } from '../base/errors.ts';
import { shortName } from '../types/stacks.ts';

/** Where a problem is: the full name of a service, and a key of the Compose file. */
export interface Place {
  readonly service?: string | undefined;
  readonly key?: string | undefined;
}

export function problemAt(stack: string | undefined, { service, key }: Place, message: string): StackProblem {
  return {
    ...(service !== undefined && { Service: stack === undefined ? service : shortName(stack, service) }),
    ...(key && { Key: key }),
    Message: message,
  };
}

/** A message about a stack that does not keep it from being deployed. */
export interface StackWarning extends StackProblem {
  readonly Level: NoticeLevel;
}

export function asWarning(Message: string): StackWarning {
  return { Level: 'warning', Message };
}

export function asNote(Message: string): StackWarning {
  return { Level: 'note', Message };
}

/** Takes the problems and warnings of one service, or of the top level. `key` is empty if a message is about no key. */
export interface Report {
  readonly refuse: (key: string, message: string) => void;
  readonly warn: (key: string, message: string, level?: NoticeLevel) => void;
}

/** Collects the problems and warnings of one stack, each once, so that a user learns of all at once. */
export class Findings {
  readonly #problems = new Map<string, StackProblem>();
  readonly #warnings = new Map<string, StackWarning>();
  readonly #stack: string | undefined;

  /** Without `stack`, places name their services as the Compose file does. */
  constructor(stack?: string) {
    this.#stack = stack;
  }

  get problems(): readonly StackProblem[] {
    return [...this.#problems.values()];
  }

  get warnings(): readonly StackWarning[] {
    return [...this.#warnings.values()];
  }

  /** Adds a reason to refuse the stack. */
  add(place: Place, message: string): void {
    this.#problems.set(
      JSON.stringify([place.service, place.key, message]),
      problemAt(this.#stack, place, message),
    );
  }

  warn(place: Place, message: string, Level: NoticeLevel = 'warning'): void {
    const warning = { ...problemAt(this.#stack, place, message), Level };
    this.#warnings.set(JSON.stringify(warning), warning);
  }

  reportFor(service?: string): Report {
    return {
      refuse: (key, message) => this.add({ service, key }, message),
      warn: (key, message, level) => this.warn({ service, key }, message, level),
    };
  }

  /** Returns the result of `step`. If it throws a ShoalError, adds that as a problem and returns undefined. */
  attempt<T>(place: Place, step: () => T): T | undefined {
    try {
      return step();
    } catch (error) {
      if (!(error instanceof ShoalError)) throw error;
      this.add(place, error.message);
      return undefined;
    }
  }
}

/** Returns a problem as one line, such as `service web: ports: port 80/tcp is published by …`. */
export function formatProblem({ Service, Key, Message }: StackProblem): string {
  const parts = [Service === undefined ? undefined : `service ${Service}`, Key, Message];
  return parts.filter((part) => part !== undefined).join(': ');
}

export function unsetVariableText(name: string, reason = ''): string {
  return `the environment variable ${name} is not set${reason}: set it in the shell or in .env, or write \${${name}:-} if it may be empty`;
}

/** Continues the sentence that reports a success. */
export function unjudgedText(services: readonly string[] = []): string {
  return services.length === 0
    ? ''
    : `, but too few requests came to judge the new version of ${services.join(', ')}`;
}
