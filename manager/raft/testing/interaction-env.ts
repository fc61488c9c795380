import { COMMANDS } from './commands.ts';
import type { ScriptCase } from './script.ts';
import { ScriptGroup } from './script-group.ts';

/** A group that runs the script commands of commands.ts. */
export class InteractionEnv extends ScriptGroup {
  /** Runs one command and returns its output. */
  handle(script: ScriptCase): string {
    const command = COMMANDS[script.command];
    if (command === undefined) throw new Error(`line ${script.line}: no command ${script.command}`);
    return this.outputOf(() => command(this, script));
  }
}
