import { invalid } from '#proto/base/errors.ts';
import type { Node } from '#proto/types/objects.ts';
import type { Platform } from '#proto/types/specs.ts';
import {
  archName,
  type Comparison,
  isKnownKey,
  isTrueFor,
  KEYS,
  type Operator,
  versionOf,
} from './comparisons.ts';

/**
 * A placement constraint such as `node.labels.zone != east || node.role == manager`. A node meets it if at least one of its
 * comparisons is true, and must meet all constraints of a service.
 */
export type Constraint = readonly Comparison[];

const OR = '||';
/** Swarm's operators. They are tried before Shoal's, so that every expression of Swarm keeps its meaning. */
const EQUALITY = ['==', '!='] as const;
const OTHERS = [
  /^(\S+)\s+(in|notin)\s*\(([^()]*)\)$/,
  /^(\S+)\s+(like|notlike)\s+(.+)$/,
  /^(\S+)\s+(exists|notexists)$/,
  /^([^\s<>]+)\s*([<>]=?)\s*(.*)$/,
];
const EXPECTED = '==, !=, >=, <=, >, <, in (a, b), notin (a, b), like, notlike, exists, notexists';

const KEY = /^[a-z_][a-z0-9\-_.]+$/i;
const VALUE = /^[a-z0-9:\-_\s.*()?+[\]\\^$|/]+$/i;

/**
 * Parses the placement constraints of a service spec. Throws INVALID_ARGUMENT, with Swarm's message, for an invalid
 * one.
 */
export function parseConstraints(expressions: readonly string[]): Constraint[] {
  return expressions.map(parseConstraint);
}

function parseConstraint(expression: string): Constraint {
  const alternatives = expression.split(OR).map(split);
  // If a piece has no operator, `||` is part of a value, as Swarm allows: parse the expression as one comparison.
  const comparisons = alternatives.includes(undefined) ? [split(expression)] : alternatives;
  return comparisons.map((comparison) => {
    if (comparison === undefined) throw invalid(`constraint expected one operator from ${EXPECTED}`);
    check(comparison);
    return comparison;
  });
}

/** Splits a comparison into key, operator and value; undefined if it has no operator. */
function split(text: string): Comparison | undefined {
  const operator = EQUALITY.find((candidate) => text.includes(candidate));
  if (operator !== undefined) {
    const at = text.indexOf(operator);
    return { key: text.slice(0, at).trim(), operator, values: [text.slice(at + operator.length).trim()] };
  }
  for (const form of OTHERS) {
    const [, key, other, value] = form.exec(text.trim()) ?? [];
    if (key === undefined || other === undefined) continue;
    const values = other.endsWith('in') ? value?.split(',').map((one) => one.trim()) : value && [value];
    return { key, operator: other as Operator, values: values || (other.endsWith('exists') ? [] : ['']) };
  }
  return undefined;
}

function check({ key, operator, values }: Comparison): void {
  if (!KEY.test(key)) throw invalid(`key '${key}' is invalid`);
  const wrong = values.find((value) => !VALUE.test(value));
  if (wrong !== undefined) throw invalid(`value '${wrong}' is invalid`);
  if (/[<>]/.test(operator) && versionOf(values[0] ?? '') === undefined)
    throw invalid(`value '${values[0]}' is invalid: ${operator} expects a number or a version such as 1.10`);
}

/** Returns a warning for each comparison with an unknown key. As in Docker, it is false on every node, even with `!=`. */
export function unknownKeyWarnings(constraints: readonly Constraint[]): string[] {
  return constraints
    .flat()
    .filter(({ key }) => !isKnownKey(key))
    .map(
      (unknown) =>
        `placement constraint '${constraintText([unknown])}' matches no node: unknown key '${unknown.key}': expected one of ${KEYS.join(', ')}`,
    );
}

/** The constraint as users write it: `node.labels.zone == east`. */
export function constraintText(constraint: Constraint): string {
  const texts = constraint.map(({ key, operator, values }) => {
    const value = values.join(', ');
    return `${key} ${operator} ${operator.endsWith('in') ? `(${value})` : value}`.trim();
  });
  return texts.join(` ${OR} `);
}

/** Whether a node meets all constraints. */
export function meetsConstraints(node: Node, constraints: readonly Constraint[]): boolean {
  // Fast path: this is called for every task, and most tasks have no constraints.
  return constraints.length === 0 || constraints.every((constraint) => meetsConstraint(node, constraint));
}

export function meetsConstraint(node: Node, constraint: Constraint): boolean {
  return constraint.some((comparison) => isTrueFor(node, comparison));
}

/** Whether a node has one of the platforms. An empty list, or an empty field of a platform, matches every node. */
export function meetsPlatforms(node: Node, platforms: readonly Platform[]): boolean {
  if (platforms.length === 0) return true;
  const actual = node.description?.platform;
  if (actual === undefined) return false;
  return platforms.some(
    ({ os, architecture }) =>
      (!os || os.toLowerCase() === actual.os.toLowerCase()) &&
      (!architecture || archName(architecture) === archName(actual.architecture)),
  );
}
