import type { BuildCases } from '../build-case.ts';
import { COMMANDS } from './commands.ts';
import { COPIES, IGNORED } from './copies.ts';
import { ERRORS } from './errors.ts';
import { LANGUAGE } from './language.ts';
import { SETTINGS } from './settings.ts';

/** Builds that are written by hand, by their subject. Their history and error messages are compared, too. */
export const WRITTEN_BUILDS: Readonly<Record<string, BuildCases>> = {
  settings: SETTINGS,
  commands: COMMANDS,
  language: LANGUAGE,
  copies: COPIES,
  'ignored files': IGNORED,
  'wrong Dockerfiles': ERRORS,
};
