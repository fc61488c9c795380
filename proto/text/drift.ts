import type { DriftView } from '../api/releases.ts';

const FIELDS_SHOWN = 4;

/** Returns a sentence such as `shop_web was changed by ann since deployment 7: Env, Ports`. */
export function driftText({ Service, Change, Deployment, Fields, Authors }: DriftView): string {
  const names = Fields.map((field) =>
    field.replace(/^(TaskTemplate\.(ContainerSpec\.)?|EndpointSpec\.)/, ''),
  );
  const rest = names.length > FIELDS_SHOWN ? ` and ${names.length - FIELDS_SHOWN} more` : '';
  const settings = names.length === 0 ? '' : `: ${names.slice(0, FIELDS_SHOWN).join(', ')}${rest}`;
  return `${Service} was ${Change} by ${Authors.join(', ') || 'hand'} since deployment ${Deployment}${settings}`;
}
