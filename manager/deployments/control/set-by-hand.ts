import type { Deployment, KeptLabel } from '#proto/types/deployment.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { ROUTE_SETTINGS, splitRouteLabel } from '#proto/types/settings/http-table.ts';
import { routeSettingsOf } from '#proto/types/settings/read.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';
import type { StackDraft } from './stack-draft.ts';

/*
 * Maintenance and the protections of a route outlast deployments if someone has set them by hand, which means that the service has
 * another value than the stack's files gave it. Pure.
 */

const LASTING = [
  'allow',
  'basicAuthSecret',
  'forwardAuth',
  'forwardAuthHeaders',
  'inMaintenance',
  'maintenanceConfig',
  'bypassSecret',
] as const;
const MAINTENANCE = ROUTE_SETTINGS.inMaintenance.label;

export interface KeptSpecs {
  readonly services: readonly ServiceSpec[];
  readonly keptLabels?: readonly KeptLabel[];
}

function settingOf(label: string): (typeof LASTING)[number] | undefined {
  const unnamed = splitRouteLabel(label)?.unnamed;
  return LASTING.find((key) => ROUTE_SETTINGS[key].label === unnamed);
}

export function isLasting(label: string): boolean {
  return settingOf(label) !== undefined;
}

export function isMaintenance(label: string): boolean {
  return settingOf(label) === 'inMaintenance';
}

function isOn(label: string, value: string | undefined): boolean {
  const key = settingOf(label);
  if (key === undefined || value === undefined) return false;
  return Boolean(routeSettingsOf({ labels: { [ROUTE_SETTINGS[key].label]: value } })[key]);
}

/** Whether a label would apply to a route of the service. Otherwise it would be an invalid route of its own. */
export function hasRouteFor(spec: ServiceSpec, label: string): boolean {
  return routesOf(spec).some(({ name }) => label === MAINTENANCE || name === splitRouteLabel(label)?.route);
}

/** Returns the labels that the files of a deployment gave a service; undefined if they lacked the service. */
export function fileLabelsOf({ spec }: Deployment, service: string): LabelMap | undefined {
  const own = spec.services.find(({ name }) => name === service);
  if (own === undefined) return undefined;
  const labels = { ...own.labels };
  for (const { label, inFiles } of spec.keptLabels?.filter((each) => each.service === service) ?? [])
    if (inFiles === undefined) delete labels[label];
    else labels[label] = inFiles;
  return labels;
}

/**
 * Returns the labels that a service can have from files, the newest first: those of its last successful deployment up to
 * `numberMax`, and of later ones that were not undone.
 */
export function declaredLabelsOf(
  { deployments }: StoreView,
  stack: string,
  service: string,
  numberMax = Number.POSITIVE_INFINITY,
): LabelMap[] {
  const declared: LabelMap[] = [];
  for (const deployment of deployments.byStack(stack).toReversed()) {
    const { result } = deployment.status;
    if (deployment.number > numberMax || result === 'rolled-back' || result === 'aborted') continue;
    const labels = fileLabelsOf(deployment, service);
    if (labels !== undefined) declared.push(labels);
    if (labels !== undefined && result === 'succeeded') break;
  }
  return declared;
}

/**
 * Returns the specs with the labels that were set by hand. Such a label gives way only to a new value in the files that turns
 * the same thing on. A rollback reads no files.
 */
export function withLabelsSetByHand(
  view: StoreView,
  stack: string,
  specs: readonly ServiceSpec[],
  { readsFiles }: { readonly readsFiles: boolean },
): KeptSpecs {
  const keptLabels: KeptLabel[] = [];
  const services = specs.map((spec) => {
    const declared = declaredLabelsOf(view, stack, spec.name);
    const isDeclared = (label: string, value: string | undefined): boolean =>
      declared.some((labels) => labels[label] === value);
    const kept = Object.entries(view.services.byName(spec.name)?.spec.labels ?? {}).filter(
      ([label, value]) => {
        if (!isOn(label, value) || !hasRouteFor(spec, label)) return false;
        // Nothing tells what the files of "docker stack deploy" had.
        const isByHand = declared.length === 0 ? isMaintenance(label) : !isDeclared(label, value);
        const wanted = spec.labels?.[label];
        const isReplaced = readsFiles && isOn(label, wanted) && !isDeclared(label, wanted);
        return isByHand && !isReplaced;
      },
    );
    for (const [label] of kept) {
      const inFiles = (readsFiles ? spec.labels : declared[0])?.[label];
      keptLabels.push({ service: spec.name, label, ...(inFiles !== undefined && { inFiles }) });
    }
    return kept.length === 0 ? spec : { ...spec, labels: { ...spec.labels, ...Object.fromEntries(kept) } };
  });
  return { services, ...(keptLabels.length > 0 && { keptLabels }) };
}

export function keptLabelText({ service, label }: KeptLabel): string {
  const what = isMaintenance(label) ? 'maintenance mode stays on' : `the label ${label} keeps its value`;
  return `${what}, because it was set by hand. To end that, run "shoal service update --label-rm ${label} ${service}"`;
}

/** Like `withLabelsSetByHand`, for specs from files. Tells of each label that stays. */
export function keepLabelsSetByHand(
  { view, stack, findings }: StackDraft,
  specs: readonly ServiceSpec[],
): KeptSpecs {
  const kept = withLabelsSetByHand(view, stack, specs, { readsFiles: true });
  for (const each of kept.keptLabels ?? [])
    findings.warn({ service: each.service, key: 'labels' }, keptLabelText(each));
  return kept;
}
