import { SHOAL_VERSION } from '#proto/types/version.ts';

/** The node that sends. */
export interface Origin {
  readonly nodeId: string;
  readonly hostname: string;
}

/** OTLP's name for the program that has collected the data. */
export const SCOPE = { name: 'shoal', version: SHOAL_VERSION };

/** Returns OTLP's list of attributes, without those that are empty. */
export function attributesOf(values: Readonly<Record<string, string | undefined>>): object[] {
  return Object.entries(values).flatMap(([key, stringValue]) =>
    stringValue ? { key, value: { stringValue } } : [],
  );
}

export function hostAttributes({ nodeId, hostname }: Origin): Record<string, string> {
  return { 'host.name': hostname, 'shoal.node.id': nodeId };
}
