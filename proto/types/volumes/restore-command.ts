import { volumeSettingsOf } from '../settings/read.ts';
import { VOLUME_SETTINGS } from '../settings/volume-table.ts';
import type { LabelMap } from '../specs.ts';

/* Recognises restore commands that succeed although they have not loaded the whole dump. It only warns, so it need not parse the shell's language. */

interface Loader {
  readonly program: RegExp;
  readonly fault: string;
  ignoresErrors(args: string, command: string): boolean;
}

const LOADERS: readonly Loader[] = [
  {
    program: /psql/,
    fault: 'psql without -v ON_ERROR_STOP=1',
    ignoresErrors(args, command) {
      const readsScript = /\s(-\w*f|--file)\b/.test(args) || !/\s(-\w*[cl]|--command|--list)\b/.test(args);
      const stops =
        /ON_ERROR_STOP=(?!["']?(0|off|false|no))/.test(args) || /\\set ON_ERROR_STOP/.test(command);
      return readsScript && !stops;
    },
  },
  {
    program: /mariadb|mysql/,
    fault: 'its client with --force',
    ignoresErrors: (args) => /\s(-f|--force)(\s|$)/.test(args),
  },
  {
    program: /mongorestore/,
    fault: 'mongorestore without --stopOnError',
    ignoresErrors: (args) => !/--stopOnError|--maintainInsertionOrder/.test(args),
  },
];

/** Returns why a restore of a volume with these labels may lose rows unnoticed, and the remedy. */
export function whyRestoreIgnoresErrors(labels: LabelMap = {}): string | undefined {
  const { restoreCommand: command } = volumeSettingsOf({ labels });
  if (!command) return undefined;
  const loader = LOADERS.find((each) =>
    argumentsOf(each.program, command).some((args) => each.ignoresErrors(args, command)),
  );
  return (
    loader &&
    `${VOLUME_SETTINGS.restoreCommand.label} runs ${loader.fault}, so a restore can succeed with rows missing. Deploy the commands of docs/guides/dumps.md`
  );
}

/** Returns the text that follows each call of a program. */
function argumentsOf({ source }: RegExp, command: string): string[] {
  const call = new RegExp(`(?:^|[\\s|;&("']|bin/)(?:${source})(?![\\w./=-])([^|;&\\n]*)`, 'g');
  return [...command.replaceAll('\\\n', ' ').matchAll(call)].map(([, args = '']) => args);
}
