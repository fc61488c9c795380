import { loadProgram } from '../../machine/program.ts';

/** Returns the command `shoal` with all its subcommands. */
export const clientCommand = await loadProgram(() => true);
