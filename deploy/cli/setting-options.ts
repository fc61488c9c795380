import { type Command, Option } from 'commander';
import { type LabelledKind, SETTINGS } from '#proto/types/settings/table.ts';
import type { LabelMap } from '#proto/types/specs.ts';

/** Adds the options that set labels. Managers check their values. */
export function addSettingOptions(command: Command, kind: LabelledKind): Command {
  for (const { option } of optionsOf(kind)) command.addOption(option);
  return command;
}

/** Returns the labels with the changes that the parsed options ask for. An empty value removes a label. */
export function withSettingOptions(
  kind: LabelledKind,
  labels: LabelMap,
  opts: object,
): Record<string, string> {
  const changed = { ...labels };
  for (const { label, option } of optionsOf(kind)) {
    const value = (opts as Partial<LabelMap>)[option.attributeName()];
    if (value === '') delete changed[label];
    else if (value !== undefined) changed[label] = value;
  }
  return changed;
}

function optionsOf(wanted: LabelledKind): { label: string; option: Option }[] {
  return SETTINGS.flatMap(({ kind, label, option, type, help }) =>
    kind === wanted && option ? [{ label, option: new Option(option, `${type.expected}: ${help}`) }] : [],
  );
}
