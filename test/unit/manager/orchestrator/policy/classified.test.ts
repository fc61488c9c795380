import test from 'ava';
import { NETWORK } from '#manager/orchestrator/policy/networks.ts';
import type { Rule } from '#manager/orchestrator/policy/rules.ts';
import { SECRET_OR_CONFIG } from '#manager/orchestrator/policy/secrets.ts';
import { SERVICE } from '#manager/orchestrator/policy/service.ts';
import { SERVICE_LABELS, VOLUME_LABELS } from '#manager/orchestrator/policy/settings.ts';
import { descriptor } from '#proto/gen/shoal.ts';
import { SETTINGS } from '#proto/types/settings/table.ts';
import { ShopCluster, specOf } from './shop.ts';

/* A new field of a spec, or a new setting, needs a rule in manager/orchestrator/policy. */

interface Message {
  readonly fields?: Readonly<Record<string, { readonly type: string }>>;
  readonly nested?: Readonly<Record<string, Message>>;
}

const PACKAGE = (descriptor as Message).nested?.['shoal']?.nested?.['v1']?.nested ?? {};

/** Returns the paths of the fields of a message that have no rule. `scope` has the messages that its fields can name. */
function unclassified(
  { fields = {}, nested }: Message,
  rule: Rule<never> | undefined,
  path: string,
  outer = PACKAGE,
): string[] {
  const scope = { ...outer, ...nested };
  const below = (type: string, own: Rule<never> | undefined, at: string): string[] =>
    unclassified(scope[type] ?? {}, own, at, scope);
  return Object.entries(fields).flatMap(([name, { type }]) => {
    // Lists and maps are wrapped in a message on the wire. A mode is one of several messages there, and one object in a spec.
    const isMode = path === 'ServiceSpec.mode' && type in scope;
    if (name === 'items' || name === 'entries' || isMode) return below(type, rule, path);
    const own = rule?.fields?.[name];
    return own === undefined ? [`${path}.${name}`] : below(type, own, `${path}.${name}`);
  });
}

function withoutRule(message: string, rule: Rule<never>): string[] {
  const found = PACKAGE[message];
  return found === undefined ? [message] : unclassified(found, rule, message);
}

test('every field of a stored spec has a rule', (t) => {
  t.deepEqual(withoutRule('ServiceSpec', SERVICE), []);
  t.deepEqual(withoutRule('NetworkSpec', NETWORK), []);
  t.deepEqual(withoutRule('FileSpec', SECRET_OR_CONFIG), []);
});

test('a field without a rule is found at any depth', (t) => {
  const without = (rule: Rule<never>): Rule<never> => {
    const kept = Object.entries(rule.fields ?? {}).filter(
      ([name]) => !['propagation', 'replicas'].includes(name),
    );
    return { ...rule, fields: Object.fromEntries(kept.map(([name, each]) => [name, without(each)])) };
  };
  t.deepEqual(withoutRule('ServiceSpec', without(SERVICE)), [
    'ServiceSpec.task.container.mounts.bind.propagation',
    'ServiceSpec.mode.replicas',
  ]);
});

test('every setting of services and volumes has a rule', (t) => {
  // Only administrators can label nodes and the swarm.
  const settings = SETTINGS.filter(({ kind }) => kind !== 'node' && kind !== 'swarm');
  const missing = settings.filter(
    ({ kind, label }) => !(kind === 'volume' ? VOLUME_LABELS : SERVICE_LABELS).fields?.[label],
  );
  t.deepEqual(missing, []);
});

test('a field without a rule is refused', (t) => {
  const spec = specOf('shop_web', { unheardOf: true } as object);
  t.deepEqual(SERVICE.check(spec, '', new ShopCluster().subject()), [
    { field: 'task.container.unheardOf', found: 'an unknown field' },
  ]);
});
