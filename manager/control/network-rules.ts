import { invalid } from '#proto/base/errors.ts';
import { editDistance } from '#proto/base/text.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import { hasRules, isRuleLabel } from '#proto/types/network-rules.ts';
import { UNFILTERED_DRIVERS } from '#proto/types/reach.ts';
import { RULE_SETTINGS } from '#proto/types/settings/network-table.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName, stackOf } from '#proto/types/stacks.ts';
import { candidatesOf, namedServicesOf, serviceAtName } from '../orchestrator/policy/network-rules.ts';
import type { StoreView } from '../store/view.ts';

/* Checks the labels `shoal.network.allow-from` and `shoal.network.allow-to` against the cluster. */

/** A service that is not decoded has only its name. */
type Known = Pick<ServiceSpec, 'name' | 'labels'> & Partial<Pick<ServiceSpec, 'task'>>;

export interface RuleProblem {
  readonly message: string;
  /** Present if an entry means nothing. `isStored`: the service's present rules have it, and this change is not the cause. */
  readonly missing?: { readonly isStored: boolean };
}

const LABELS = `${RULE_SETTINGS.allowFrom.label} and ${RULE_SETTINGS.allowTo.label}`;
/** A name that differs in more letters is not suggested. */
const SLIPS_MAX = 2;

/** Moves rules from the labels of the containers to those of the service, where a change replaces no task. */
export function withRulesOnService(spec: ServiceSpec): ServiceSpec {
  const { labels: written = {}, ...container } = spec.task.container;
  const { rules, others } = Object.groupBy(Object.entries(written), ([label]) =>
    isRuleLabel(label) ? 'rules' : 'others',
  );
  if (rules === undefined) return spec;
  for (const [label, value] of rules)
    if ((spec.labels?.[label] ?? value) !== value)
      throw invalid(
        `container label ${label}=${value}: the service has this label with the value ${spec.labels?.[label]}: set only the service's (--label-add, or deploy.labels in a stack file)`,
      );
  return {
    ...spec,
    labels: { ...spec.labels, ...Object.fromEntries(rules) },
    task: {
      ...spec.task,
      container: { ...container, ...(others && { labels: Object.fromEntries(others) }) },
    },
  };
}

/**
 * Throws INVALID_ARGUMENT for rules that would not hold, and returns warnings. `docker stack deploy` writes one service at a time,
 * so a service that it names may still come.
 */
export function checkRules(
  view: StoreView,
  spec: ServiceSpec,
  { isAlone = false }: { readonly isAlone?: boolean } = {},
): string[] {
  if (!hasRules(spec.labels)) return [];
  const others = [...view.services.all()].map((each) => each.spec);
  const stack = stackOf(spec.labels);
  const problems = ruleProblems(view, spec, [...others, spec], view.stacks.get(stack ?? '')?.preview?.of);
  const isWhole = isAlone || stack === undefined;
  const refusal = problems.find(({ missing }) => missing === undefined || (isWhole && !missing.isStored));
  if (refusal !== undefined) throw invalid(`service ${spec.name}: ${refusal.message}`);
  return problems.map(({ message }) => `service ${spec.name}: ${message}`);
}

/** `services` are all that exist after the change, and `previewOf` is the stack of which the spec's is a preview. */
export function ruleProblems(
  view: StoreView,
  spec: ServiceSpec,
  services: readonly Known[],
  previewOf: string | undefined,
): RuleProblem[] {
  if (!hasRules(spec.labels)) return [];
  const own = whyNoRules(view, spec);
  if (own !== undefined)
    return [{ message: `the labels ${LABELS} cannot apply, because this service ${own}` }];
  const byName = new Map(services.map((each) => [each.name, each]));
  const stored = namedServicesOf(view.services.byName(spec.name)?.spec);
  const ofServices = namedServicesOf(spec).flatMap((name): RuleProblem[] => {
    const candidates = candidatesOf(spec, name, previewOf);
    const [named] = candidates.flatMap((each) => byName.get(each) ?? []);
    const why = named && whyNoRules(view, named);
    if (why !== undefined)
      return [{ message: `its network rules cannot name service ${name}, which ${why}` }];
    // A preview has the labels of production, but meets no service of another stack.
    if (named !== undefined || (previewOf !== undefined && byName.has(name))) return [];
    if (candidates.flatMap((each) => view.services.byName(each) ?? []).some((each) => !each.pendingDelete)) {
      const message = `its network rules name the service ${name}, which this deployment removes: change or remove that entry`;
      return [{ message, missing: { isStored: false } }];
    }
    return [{ message: missingText(spec, name, services), missing: { isStored: stored.includes(name) } }];
  });
  return [...ofServices, ...hostProblems(view, spec, services)];
}

/** An entry with a host name covers no task, so it allows nothing if the name leads to a service. */
function hostProblems(view: StoreView, spec: ServiceSpec, services: readonly Known[]): RuleProblem[] {
  const hostsOf = (each: ServiceSpec | undefined): Set<string> =>
    new Set(settingsOf(each).allowTo?.flatMap((entry) => (entry.kind === 'host' ? entry.name : [])));
  const stored = hostsOf(view.services.byName(spec.name)?.spec);
  return [...hostsOf(spec)].flatMap((host) => {
    const server = serviceAtName(view, spec, host, services);
    if (server === undefined) return [];
    const name = shortName(stackOf(spec.labels) ?? '', server.name);
    const message = `its network rules name the host ${host}, which leads to a service: write ${name} instead`;
    return { message, missing: { isStored: stored.has(host) } };
  });
}

/** Returns why the nodes cannot tell the packets of a service from others. */
function whyNoRules({ networks }: StoreView, spec: Known): string | undefined {
  const { joins, joinedNamespaces } = settingsOf(spec);
  if (joins && joinedNamespaces.includes('network'))
    return `uses the network of service ${joins.service}: write the rules for ${joins.service}`;
  const unfiltered = (spec.task?.networks ?? [])
    .flatMap(({ target }) => networks.get(target as NetworkId) ?? networks.byName(target) ?? [])
    .find((network) => UNFILTERED_DRIVERS.includes(network.spec.driver ?? ''));
  return (
    unfiltered &&
    `is on the network ${unfiltered.spec.name}, whose packets pass no rules: move it to an overlay network`
  );
}

/** Suggests only services of the same stack, because the caller may not know of others. */
function missingText(spec: ServiceSpec, name: string, services: readonly Known[]): string {
  const stack = stackOf(spec.labels);
  const lettersOf = (text: string): string => [...text].sort().join('');
  // Swapped letters are one slip.
  const slipsTo = (other: string): number =>
    lettersOf(other) === lettersOf(name) ? 1 : editDistance(other, name);
  const near = services
    .filter(({ labels }) => stack !== undefined && stackOf(labels) === stack)
    .map((each) => shortName(stack ?? '', each.name))
    .filter((each) => slipsTo(each) <= SLIPS_MAX)
    .sort((a, b) => slipsTo(a) - slipsTo(b));
  const remedy =
    near.length > 0 ? `did you mean ${near[0]}?` : 'correct the name, or create that service first';
  return `its network rules name the service ${name}, which does not exist: ${remedy}`;
}
