import { h } from 'preact';
import { Checkbox } from './field.ts';
import type { Content } from './html.ts';

export interface Accepted {
  readonly accepted: readonly string[];
}

export function dangerBoxes(
  dangers: readonly string[],
  { accepted }: Accepted,
  set: (values: Accepted) => void,
): Content {
  return dangers.map((danger) =>
    h(Checkbox, {
      label: `Accept the danger ${danger}`,
      value: accepted.includes(danger),
      onChange: (isOn) =>
        set({ accepted: isOn ? [...accepted, danger] : accepted.filter((each) => each !== danger) }),
    }),
  );
}
