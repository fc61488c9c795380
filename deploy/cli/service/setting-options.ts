import { type Command, Option } from 'commander';
import { SETTINGS } from '#proto/types/settings/table.ts';
import type { LabelMap } from '#proto/types/specs.ts';

/** Adds the options that set labels of a service. Managers check their values. */
export function addSettingOptions(command: Command): Command {
  for (const { option } of settingOptions()) command.addOption(option);
  return command;
}

/** Returns the labels with the changes that the parsed options ask for. An empty value removes a label. */
export function withSettingOptions(labels: LabelMap, opts: object): Record<string, string> {
  const changed = { ...labels };
  for (const { label, option } of settingOptions()) {
    const value = (opts as Partial<LabelMap>)[option.attributeName()];
    if (value === '') delete changed[label];
    else if (value !== undefined) changed[label] = value;
  }
  return changed;
}

function settingOptions(): { label: string; option: Option }[] {
  return SETTINGS.flatMap(({ kind, label, option, type, help }) =>
    kind === 'service' && option ? [{ label, option: new Option(option, `${type.expected}: ${help}`) }] : [],
  );
}
