import type { Service } from '#proto/types/objects.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { followsCompose } from '#proto/types/settings/read.ts';
import { isTie } from '../../control/preparation/places/shared-volumes.ts';

/** Docker's command line and the console show a service to a person. Shoal's command line sends no user agent. */
const SHOWS_TO_PERSON = /^(Docker-Client\/|Mozilla\/|$)/;

/**
 * Returns a service without the labels and the constraint by which the managers keep it with its data. A program such as Ansible
 * compares the spec with the one that it has sent, and would update the service in each run. An update adds them again.
 */
export function asSentBy(userAgent: string | undefined, service: Service): Service {
  const { spec } = service;
  if (SHOWS_TO_PERSON.test(userAgent ?? '') || followsCompose(spec) || spec.labels === undefined)
    return service;
  const { sharesVolumes, hostFolderNode } = PLACE_SETTINGS;
  const labels = Object.entries(spec.labels).filter(
    ([label, value]) =>
      label !== hostFolderNode.label && !(label === sharesVolumes.label && value === 'true'),
  );
  const { placement } = spec.task;
  const constraints = placement?.constraints?.filter((text) => !isTie(spec, text));
  const task = { ...spec.task, ...(constraints && { placement: { ...placement, constraints } }) };
  return { ...service, spec: { ...spec, labels: Object.fromEntries(labels), task } };
}
